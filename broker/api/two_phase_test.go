package api_test

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type initV6 struct {
	kmsg.InitProducerIDRequest
	twoPhase, keepPrepared byte
}

func (i *initV6) AppendTo(b []byte) []byte {
	b = i.InitProducerIDRequest.AppendTo(b)
	return append(b[:len(b)-1], i.twoPhase, i.keepPrepared, 0)
}

func (*initV6) ResponseKind() kmsg.Response { return new(initV6Response) }

type initV6Response struct {
	kmsg.InitProducerIDResponse
	hex string
}

func (r *initV6Response) ReadFrom(b []byte) error {
	r.hex = hex.EncodeToString(b)
	return nil
}

func (r *initV6Response) AppendTo(b []byte) []byte {
	b, _ = hex.AppendDecode(b, []byte(r.hex))
	return b
}

func TestTwoPhaseCommitIsRefused(t *testing.T) {
	c := newKit(t, nil).dial()
	id := kmsg.InitProducerIDRequest{
		TransactionalID:          new("id"),
		TransactionTimeoutMillis: 1000,
		ProducerID:               -1,
		ProducerEpoch:            -1,
	}
	const noProducer = "ffffffffffffffffffff"
	for code, req := range map[string]*initV6{
		"0035": {id, 1, 1}, // TRANSACTIONAL_ID_AUTHORIZATION_FAILED
		"0023": {id, 0, 1}, // UNSUPPORTED_VERSION
		"0010": {id, 0, 0}, // NOT_COORDINATOR, as in version 5
	} {
		require.Equal(t, "00000000"+code+noProducer+noProducer+"00", ask[*initV6Response](c, req, 6).hex)
	}
	id.TransactionalID = nil
	require.Regexp(t, "^0{12}.{16}0000"+noProducer+"00$", ask[*initV6Response](c, &initV6{id, 1, 1}, 6).hex)
}
