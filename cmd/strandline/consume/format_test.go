package consume

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
)

func TestFormatTakesKcatFields(t *testing.T) {
	f := &consumeFlags{Flags: &client.Flags{}, format: "%T %S %s %%T"}
	require.NoError(t, f.parseFormat())
	record := &kgo.Record{Topic: "orders", Value: []byte("abc"), Timestamp: time.UnixMilli(1234)}
	require.Equal(t, "1234 3 abc %T", string(f.formatter.AppendRecord(nil, record)))
}
