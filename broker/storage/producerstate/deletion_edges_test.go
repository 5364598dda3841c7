package producerstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAVerificationAtTheCutoffStays(t *testing.T) {
	var vs Verifications
	_, err := vs.Begin(New(Config{}), TxnWrite{ProducerID: 1}, time.UnixMilli(1000))
	require.NoError(t, err)
	vs.Expire(time.UnixMilli(1000))
	require.Len(t, vs.byProducer, 1)
	vs.Expire(time.UnixMilli(1001))
	require.Empty(t, vs.byProducer)
}
