package clientauth

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// strictBroker hangs up on a version that it does not offer.
type strictBroker struct {
	net.Conn
	offers  map[kmsg.Key][2]int16
	answers bytes.Buffer
}

func (b *strictBroker) Close() error               { return nil }
func (b *strictBroker) Read(p []byte) (int, error) { return b.answers.Read(p) }

func (b *strictBroker) Write(p []byte) (int, error) {
	key, version := kmsg.Key(binary.BigEndian.Uint16(p[4:])), int16(binary.BigEndian.Uint16(p[6:]))
	offered := b.offers[key][0] <= version && version <= b.offers[key][1]
	if !offered && key != kmsg.ApiVersions {
		return len(p), nil
	}
	resp := key.Response()
	resp.SetVersion(version)
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		if !offered {
			r.ErrorCode = kerr.UnsupportedVersion.Code
		}
		for k, v := range b.offers {
			if offered || k == key {
				offer := kmsg.ApiVersionsResponseApiKey{ApiKey: k.Int16(), MinVersion: v[0], MaxVersion: v[1]}
				r.ApiKeys = append(r.ApiKeys, offer)
			}
		}
	case *kmsg.MetadataResponse:
		r.ClusterID = new("id")
	}
	header := make([]byte, 4)
	if resp.IsFlexible() && key != kmsg.ApiVersions {
		header = append(header, 0)
	}
	frame := resp.AppendTo(header)
	b.answers.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return len(p), nil
}

func TestTheHandshakeUsesOfferedVersions(t *testing.T) {
	for _, c := range []struct {
		versions, login, metadata [2]int16
		want                      error
	}{
		{metadata: [2]int16{0, 5}},
		{metadata: [2]int16{7, 11}},
		{versions: [2]int16{3, 4}, login: [2]int16{2, 99}, metadata: [2]int16{12, 99}},
		{metadata: [2]int16{0, 3}, want: kerr.UnsupportedVersion},
		{metadata: [2]int16{98, 99}, want: kerr.UnsupportedVersion},
	} {
		broker := &strictBroker{offers: map[kmsg.Key][2]int16{
			kmsg.ApiVersions:      c.versions,
			kmsg.SASLHandshake:    {0, 1},
			kmsg.SASLAuthenticate: c.login,
			kmsg.Metadata:         c.metadata,
		}}
		client := Config{
			Mechanism: plain.Auth{User: "ann", Pass: "pw"}.AsMechanism(),
			Dial:      func(context.Context, string) (net.Conn, error) { return broker, nil },
		}
		_, meta, err := client.Connect(t.Context(), "broker:9092")
		require.ErrorIs(t, err, c.want, "%+v", c)
		if err == nil {
			require.Equal(t, "id", *meta.ClusterID)
		}
	}
}
