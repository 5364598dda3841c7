package kit

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Transact writes values to the client's default topic in one transaction, and ends it.
func Transact(t testing.TB, client *kgo.Client, end kgo.TransactionEndTry, values ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), ClusterTimeout)
	defer cancel()
	require.NoError(t, client.BeginTransaction())
	for _, v := range values {
		require.NoError(t, client.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr())
	}
	require.NoError(t, client.EndTransaction(ctx, end))
}

// Feature returns the finalised level of a feature, as the server shows it to clients.
func (s *Server) Feature(name string) int {
	s.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr))
	require.NoError(s.t, err)
	defer client.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp, err := req.RequestWith(s.t.Context(), client.SeedBrokers()[0])
	require.NoError(s.t, err)
	require.Zero(s.t, resp.ErrorCode)
	for _, f := range resp.FinalizedFeatures {
		if f.Name == name {
			return int(f.MaxVersionLevel)
		}
	}
	return 0
}
