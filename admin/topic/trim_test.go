package topic

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/metadata/config"
)

func TestWhereATrimCuts(t *testing.T) {
	offset := func(n int64) client.Position { return client.Position{Kind: client.AtOffset, N: n} }
	atTime, atEnd := client.Position{Kind: client.AtTime}, client.Position{Kind: client.AtLatest}
	quiet, open := logBounds{start: 10, stable: 50, end: 50}, logBounds{start: 10, stable: 30, end: 50}
	for name, c := range map[string]struct {
		log           logBounds
		before        client.Position
		want          int64
		note, refusal string
	}{
		"an offset":                     {log: quiet, before: offset(20), want: 20},
		"an offset below the start":     {log: quiet, before: offset(3), want: 10},
		"the offset of the end":         {log: quiet, before: offset(50), want: 50},
		"an offset past the end":        {log: quiet, before: offset(51), refusal: "past the end"},
		"a time":                        {log: logBounds{10, 50, 50, output.IntOf(25)}, before: atTime, want: 25},
		"a time after the last record":  {log: quiet, before: atTime, want: 50, note: "becomes empty"},
		"a record that came meanwhile":  {log: logBounds{10, 60, 50, output.IntOf(55)}, before: atTime, want: 50},
		"the end, with a transaction":   {log: open, before: atEnd, want: 30, note: "open transaction"},
		"up to a transaction":           {log: open, before: offset(30), want: 30},
		"an offset in a transaction":    {log: open, before: offset(31), refusal: "open from offset 30"},
		"a time after a transaction":    {log: open, before: atTime, refusal: "open from offset 30"},
		"a transaction below the start": {log: logBounds{start: 10, stable: 5, end: 50}, before: offset(10), want: 10},
	} {
		got, note, err := c.log.newStartOffset(c.before)
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
		require.Contains(t, note, c.note, name)
	}
}

func TestATrimSaysWhenItCouldNotAskEveryGroup(t *testing.T) {
	plan := TrimPlan{Topic: "t", Cuts: []PartitionTrim{{New: 10}}}
	behind := []group.Group{{Group: "g", Offsets: []group.Offset{{Topic: "t", Committed: output.IntOf(7)}}}}
	const unread = "group g has not read 3 of these offsets"
	require.Equal(t, []string{unread}, plan.unconsumedRecordWarnings(behind, nil))
	require.Equal(t,
		[]string{unread, "could not ask every group whether it has read these offsets: ACLs may hide groups from you"},
		plan.unconsumedRecordWarnings(behind, errGroupsMayBeHidden))
}

func TestARefusedTrimNamesTheCleanupPolicy(t *testing.T) {
	refusal := func(policy string) error {
		return trimRefusal("t", config.EffectiveTopic(config.Layers{Topic: map[string]string{"cleanup.policy": policy}}))
	}
	require.ErrorContains(t, refusal("compact"), "with cleanup.policy=compact cannot")
	require.Regexp(t, "an empty cleanup.policy.*set cleanup.policy=delete.*retention.ms=-1", refusal("").Error())
	require.NoError(t, refusal("delete"))
	require.NoError(t, refusal("compact,delete"))
}

func TestATrimByTimeFailsIfTheBrokerDoesNotTellTheGaps(t *testing.T) {
	kafka, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: errors.New("down")}
	}))
	require.NoError(t, err)
	defer kafka.Close()
	conn := &client.Connection{Client: kafka, Flags: &client.Flags{}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // as after --timeout
	plan := TrimPlan{Topic: "t", Cuts: []PartitionTrim{{Old: 5, New: 5}}}
	require.NoError(t, plan.endBeforeGaps(ctx, conn), "it deletes nothing")
	plan.Cuts[0].New = 9
	require.ErrorContains(t, plan.endBeforeGaps(ctx, conn), "does not tell whether t has gaps")
}
