package samples

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// attachedTopic is the topic that a sample's attached brokers serve. Its first record is "kept".
const attachedTopic = "recovered"

// attachedBroker is a lone broker that is part of a sample, and reads the sample's bucket.
type attachedBroker struct {
	*kit.Server
	source *sampleCluster
	client *kgo.Client
}

func (c *sampleCluster) startAttached(folder string) attachedBroker {
	set := settings("/proc/self/cwd")
	set["remote.attach.url"] = set["remote.store.url"]
	set["remote.attach.interval.ms"] = "100"
	delete(set, "remote.store.url")
	dir := filepath.Join(c.dir, folder)
	require.NoError(c.t, os.MkdirAll(dir, 0o755))
	s := kit.New(c.t, dir, set)
	s.Build = c.Node(1).Build
	c.linkBucket(s)
	s.MustStart()
	return attachedBroker{s, c, client(c.t, s.Addr, kgo.DefaultProduceTopic(attachedTopic))}
}

func (b attachedBroker) write(value string) error {
	return b.client.ProduceSync(b.source.t.Context(), kgo.StringRecord(value)).FirstErr()
}

// values returns the values of all records of attachedTopic.
func (b attachedBroker) values() (values []string) {
	t := b.source.t
	var end int64
	b.source.await("the attached topic is served", func() bool {
		ends, err := kadm.NewClient(b.client).ListEndOffsets(t.Context(), attachedTopic)
		end = ends[attachedTopic][0].Offset
		return err == nil && end > 0
	})
	for _, r := range read(t.Context(), t, b.Addr, attachedTopic, 0, 0, end) {
		values = append(values, string(r.Value))
	}
	return values
}

// writeAttachments attaches one broker in each mode. It stops two in order, and kills the branch.
func writeAttachments(c *sampleCluster) {
	attach := func(folder string, flags ...string) attachedBroker {
		b := c.startAttached(folder)
		args := append([]string{"tier", "attach", "--topic", attachedTopic, "--execute", "-b", b.Addr}, flags...)
		out, stderr, code := kit.Run(b.Build, args...)
		require.Zero(c.t, code, "%s%s", out, stderr)
		require.Equal(c.t, "kept", b.values()[0])
		c.attached = append(c.attached, folder)
		return b
	}
	require.Zero(c.t, attach("follower").Stop())
	require.Zero(c.t, attach("frozen", "--as-of", time.Now().Format(time.RFC3339)).Stop())
	branch := attach("branch", "--writable")
	require.NoError(c.t, branch.write("before"))
	branch.Kill()
}

// checkAttachments requires that only the follower gets the source's new records, and only the branch takes writes.
func checkAttachments(c *sampleCluster) {
	follower := c.startAttached("follower")
	frozen := c.startAttached("frozen")
	branch := c.startAttached("branch")
	c.Write(attachedTopic, 0, "new")
	c.seal(attachedTopic)
	c.await("the follower has the new record", func() bool { return slices.Contains(follower.values(), "new") })
	require.ErrorIs(c.t, follower.write("refused"), kerr.PolicyViolation)
	require.ErrorIs(c.t, frozen.write("refused"), kerr.PolicyViolation)
	require.NoError(c.t, branch.write("after"))

	for _, b := range []attachedBroker{frozen, branch} {
		values := b.values()
		require.Equal(c.t, "kept", values[0])
		require.NotContains(c.t, values, "new")
	}
	values := branch.values()
	require.Equal(c.t, []string{"before", "after"}, values[len(values)-2:])
}
