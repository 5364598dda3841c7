package security

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestAUserReplacesItsOwnPassword(t *testing.T) {
	t.Parallel()
	b := startSCRAMBroker(t)
	old := "first"
	for _, mechanism := range []string{config.SCRAM256, config.SCRAM512} {
		other := kit.Dial(t, b.Addr)
		require.Zero(t, other.LogIn(scram.Auth{User: "root", Pass: old}.AsSha256Mechanism()).ErrorCode)
		password := "after-" + mechanism
		b.run(b.loginFile(mechanism, "root", old), password+"\n", "user set root")
		kit.Eventually(t, siteTimeout, "the old password's connection ends", func() bool { return !loginServed(other) })
		b.run(b.loginFile(config.SCRAM256, "root", password), "", "whoami")
		b.run(b.loginFile(config.SCRAM512, "root", password), "", "whoami")
		old = password
	}
	b.run(b.loginFile(config.SCRAM256, "root", old), "", "user delete root")
}

func TestTheSamePasswordAgainEndsNeitherATransactionNorAMembership(t *testing.T) {
	t.Parallel()
	b := startSCRAMBroker(t)
	root := b.loginFile(config.SCRAM512, "root", "first")
	b.run(root, "", "topic create t")
	ctx, cancel := context.WithTimeout(t.Context(), siteTimeout)
	defer cancel()
	connect := func(opts ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addr),
			kgo.SASL(scram.Auth{User: "root", Pass: "first"}.AsSha512Mechanism()))...)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	producer := connect(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	consumer := connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	members := map[string]bool{}
	for range 2 {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("a")).FirstErr())
		b.run(root, "first\n", "user set root")
		require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord("b")).FirstErr())
		require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
		read := ""
		for len(read) < 2 {
			fetches := consumer.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { read += string(r.Value) })
		}
		require.Equal(t, "ab", read)
		require.NoError(t, consumer.CommitUncommittedOffsets(ctx))
		member, _ := consumer.GroupMetadata()
		members[member] = true
	}
	require.Len(t, members, 1)
}
