package source

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeBroker answers on in-memory connections.
type fakeBroker struct {
	clusterID, advertises string
	silent                bool
	listGroups            func(header []byte) (frame []byte)
}

func framed(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func (b fakeBroker) serve(t *testing.T, conn net.Conn) {
	defer conn.Close()
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil || b.silent {
			continue
		}
		response, header := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(request))), request[4:8:8]
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			for key := range int16(40) {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: 4})
			}
		case *kmsg.MetadataResponse:
			r.ClusterID, r.Brokers = &b.clusterID, []kmsg.MetadataResponseBroker{{NodeID: 1, Host: b.advertises, Port: 9092}}
		case *kmsg.SASLHandshakeResponse:
		case *kmsg.SASLAuthenticateResponse:
			r.ErrorCode, r.ErrorMessage = 58, new("refused: "+string(request))
		case *kmsg.ListGroupsResponse:
			_, _ = conn.Write(b.listGroups(append(header, 0)))
			continue
		default:
			t.Errorf("the source got a request for a %T", r)
		}
		if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
			header = append(header, 0)
		}
		_, _ = conn.Write(framed(response.AppendTo(header)))
	}
}

func newTestPool(t *testing.T, brokers map[string]fakeBroker) (*Pool, *atomic.Pointer[Settings]) {
	settings := new(atomic.Pointer[Settings])
	settings.Store(&Settings{Bootstrap: []string{"a"}, ClusterID: "A"})
	p := NewPool(Config{
		OwnClusterID: func() string { return "own" },
		Lookup: func(string) (Settings, bool) {
			if s := settings.Load(); s != nil {
				return *s, true
			}
			return Settings{}, false
		},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			if host == "dropped" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			b, up := brokers[host]
			if !up {
				return nil, errors.New("connection refused")
			}
			near, far := net.Pipe()
			go b.serve(t, far)
			return near, nil
		},
	})
	t.Cleanup(p.Close)
	return p, settings
}

func TestCheckNamesTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := newTestPool(t, map[string]fakeBroker{
			"a":          {clusterID: "A", advertises: "a"},
			"b":          {clusterID: "B", advertises: "a"},
			"own":        {clusterID: "own"},
			"frozen":     {silent: true},
			"firewalled": {clusterID: "A", advertises: "dropped"},
			"nameless":   {clusterID: "A"},
			"odd":        {clusterID: "\x1b"},
		})
		at := func(hosts ...string) Settings { return Settings{Bootstrap: hosts} }
		with := func(key, value string) Settings {
			return Settings{Bootstrap: []string{"down", "a"}, Properties: map[string]string{
				"security.protocol": "SASL_PLAINTEXT",
				"sasl.mechanism":    "PLAIN",
				"sasl.username":     "ann",
				key:                 value,
			}}
		}
		id, err := p.Check(t.Context(), at("down", "frozen", "a:9092"))
		require.NoError(t, err)
		require.Equal(t, "A", id)
		for want, settings := range map[string]Settings{
			"needs 1 to":     at(),
			"want HOST:PORT": at("ann:s3cret@a:9092"),
			"no broker answers at down:9092: connection refused": at("down"),
			"open but silent":      at("frozen"),
			"cannot mirror itself": at("own"),
			"no valid cluster id":  at("odd"),
			"two clusters":         at("a", "b"),
			"belongs to cluster A, but the source is cluster B":        at("b"),
			"but the source is cluster C":                              {Bootstrap: []string{"a"}, ClusterID: "C"},
			"advertised.listeners): no broker answers at dropped:9092": at("firewalled"),
			"not a valid address":                                      at("nameless"),
			"check the credentials in --source-config":                 with("sasl.password", "s3cret"),
			`"ssl.key.location" names a file`:                          with("ssl.key.location", t.TempDir()),
			`"ssl.keystore.location" names a file`: with("sasl.jaas.config",
				`m required ssl.keystore.location="absent";`),
		} {
			start := time.Now()
			_, err := p.Check(t.Context(), settings)
			require.ErrorContains(t, err, want, want)
			require.NotContains(t, err.Error(), "s3cret")
			require.LessOrEqual(t, time.Since(start), connectTimeout)
		}
	})
}

func TestClientsFollowTheSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, settings := newTestPool(t, map[string]fakeBroker{"a": {clusterID: "A", advertises: "a"}, "b": {clusterID: "B"}})
		client := func() *Client {
			c, err := p.Client("old")
			require.NoError(t, err)
			return c
		}
		ask := func(c *Client) error {
			_, err := c.Request(t.Context(), kmsg.NewPtrMetadataRequest())
			return err
		}
		first := client()
		p.Prune()
		require.Same(t, first, client())
		require.NoError(t, ask(first))
		_, err := first.Broker(1).Request(t.Context(), kmsg.NewPtrDeleteTopicsRequest())
		require.ErrorContains(t, err, "does not send DeleteTopics", "mirror M9")

		settings.Store(&Settings{Bootstrap: []string{"b"}, ClusterID: "A"})
		require.ErrorContains(t, ask(client()), "belongs to cluster B")
		require.Error(t, ask(first), "it is closed")

		settings.Store(&Settings{Bootstrap: []string{"dropped", "a"}, ClusterID: "A"})
		last := client()
		require.NoError(t, ask(last), "another seed is tried")

		settings.Store(nil)
		p.Prune()
		require.Error(t, ask(last))
		_, err = p.Client("old")
		require.ErrorIs(t, err, ErrNoMirror)
	})
}

func TestResponsesAreBounded(t *testing.T) {
	groups := func(count, taggedBytes int) func([]byte) []byte {
		return func(header []byte) []byte {
			body := binary.AppendUvarint(append(header, 0, 0, 0, 0, 0, 0), uint64(count+1))
			for range count {
				body = append(body, 1, 1, 1, 0)
			}
			body = binary.AppendUvarint(append(body, 1, 9), uint64(taggedBytes))
			return framed(append(body, make([]byte, taggedBytes)...))
		}
	}
	for _, c := range []struct {
		answer func([]byte) []byte
		want   string
	}{
		{groups(10_000, 10), ""},
		{groups(2_000_001, 0), "too many entries"},
		{groups(0, 2<<20), "too many entries"},
		{framed, "malformed"},
		{func([]byte) []byte { return framed([]byte{1}) }, "malformed"},
		{func([]byte) []byte { return []byte("HTTP") }, ErrResponseTooLarge.Error()},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := newTestPool(t, map[string]fakeBroker{"a": {clusterID: "A", advertises: "a", listGroups: c.answer}})
			client, err := p.Client("old")
			require.NoError(t, err)
			response, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), client.Broker(1))
			if c.want != "" {
				require.ErrorContains(t, err, c.want)
				return
			}
			require.NoError(t, err)
			require.Len(t, response.Groups, 10_000)
		})
	}
}

// This test fails when a new release of kmsg adds a field that a shape lacks.
func TestShapesFitEveryVersion(t *testing.T) {
	for key, shape := range responseShapes {
		response := key.Response()
		fill(reflect.ValueOf(response).Elem())
		for version := int16(0); shape != nil && version <= response.MaxVersion(); version++ {
			response.SetVersion(version)
			frame := make([]byte, 4)
			if response.IsFlexible() {
				frame = append(frame, 0)
			}
			frame = response.AppendTo(frame)
			require.NoError(t, shape.CheckResponse(frame, version, response.IsFlexible()), "%s %d", key.Name(), version)
			require.Error(t, shape.CheckResponse(frame[:len(frame)-1], version, response.IsFlexible()), "%s %d",
				key.Name(), version)
		}
	}
}

// fill gives every exported field a value, and every slice two elements.
func fill(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(0x7171717171717171)
	case v.Kind() == reflect.String:
		v.SetString("text")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0))
		fill(v.Index(1))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	}
}
