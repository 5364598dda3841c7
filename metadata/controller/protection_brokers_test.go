package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// startWith starts a broker whose file has the KEY=VALUE words, and returns the error of its registration.
func (f *fleet) startWith(id cluster.BrokerID, words string) error {
	file := map[string]string{}
	for word := range strings.FieldsSeq(words) {
		key, value, _ := strings.Cut(word, "=")
		file[key] = value
	}
	b, _, err := config.ParseBroker(file)
	require.NoError(f.t, err)
	m := f.machine(id)
	m.Defaults = b.SharedDefaults()
	m.Incarnation = cluster.IncarnationID(f.newDir())
	if err := f.ask(*m); err != nil {
		return err
	}
	f.beat(id)
	return nil
}

func TestAFileCannotShortenAProtectedTopic(t *testing.T) {
	const compact = "cleanup.policy=compact"
	for _, c := range []struct{ topic, before, after, refusal string }{
		{"", "log.retention.ms=-1", "log.retention.ms=1000", "log.retention.ms=-1 (now 1000)"},
		{"", "log.retention.hours=-1", "", "log.retention.ms=-1"},
		{"", "", "log.retention.minutes=1", "log.retention.ms=604800000"},
		{"", "", "log.retention.bytes=1000000000000", "log.retention.bytes=-1"},
		{"", "", "log.cleanup.policy=compact", "log.cleanup.policy=delete"},
		{compact, "", "log.cleaner.delete.retention.ms=1", "log.cleaner.delete.retention.ms=86400000"},
		{compact, "log.cleaner.min.compaction.lag.ms=5", "", "log.cleaner.min.compaction.lag.ms=5"},

		{"", "log.retention.hours=1", "log.retention.minutes=60", ""},
		{"", "", "log.retention.ms=-1", ""},
		{"retention.ms=-1", "", "log.retention.ms=1", ""},
		{compact, "", "log.retention.ms=1", ""},
	} {
		// The broker is alone, has founded a cluster since its start, is a member, or is new.
		for _, b := range []struct{ first, last, starts cluster.BrokerID }{{1, 1, 1}, {1, 2, 1}, {2, 2, 2}, {2, 2, 3}} {
			f := newFleet(t, b.first)
			require.NoError(t, f.startWith(1, c.before))
			if b.last == 2 {
				f.join(2)
				require.NoError(t, f.startWith(2, c.before))
			}
			f.must(configured("t", strings.Fields(strings.ReplaceAll(protectionOn+" "+c.topic, "=", " "))...))
			f.newController()
			index := f.index
			err := f.startWith(b.starts, c.after)
			if c.refusal == "" {
				require.NoError(t, err, "%v %v", c, b)
				continue
			}
			require.ErrorIs(t, err, request.ErrPolicyViolation, "%v %v", c, b)
			require.ErrorContains(t, err, "would lose records: t. Start it with "+c.refusal)
			require.Equal(t, index, f.index, "a refusal writes nothing")
			require.NoError(t, f.startWith(b.starts, c.before))
			require.NoError(t, f.alter(editT(protectionOff))[0])
			require.NoError(t, f.startWith(b.starts, c.after))
		}
	}
}

func TestAnUnchangedOrOverriddenFileStarts(t *testing.T) {
	f := protectedFleet(t, "")
	require.NoError(t, f.startWith(1, "log.retention.ms=-1"))
	require.NoError(t, f.startWith(2, "log.retention.ms=-1"))
	require.NoError(t, f.startWith(3, ""), "although the others now keep more")
	require.ErrorIs(t, f.startWith(2, ""), request.ErrPolicyViolation, "although broker 3 has that file")
	require.NoError(t, f.alter(editBroker("", "log.retention.ms=-1"))[0])
	require.NoError(t, f.startWith(2, "log.retention.ms=1"))
}

func TestALoneBrokersFileIsUnknownAfterAnOlderRelease(t *testing.T) {
	f := newFleet(t, 1)
	f.must(configured("t", config.ProtectionKey, "true"))
	f.machine(1).Defaults = nil // like 0.7, this start leaves the stored defaults as they are
	f.boot(1)
	require.NoError(t, f.startWith(1, "log.retention.hours=2"))
	require.ErrorIs(t, f.startWith(1, "log.retention.hours=1"), request.ErrPolicyViolation)
}

func TestProtectionNeedsEqualDefaults(t *testing.T) {
	for _, differ := range []func(*fleet) error{
		func(f *fleet) error { return f.startWith(1, "log.retention.hours=1") },
		func(f *fleet) error { return f.startWith(3, "log.retention.hours=1") },
		func(f *fleet) error { return f.alter(editBroker("2", "log.retention.ms=3600000"))[0] },
	} {
		f := newFleet(t, 3).on(1)
		require.NoError(t, differ(f))
		require.ErrorContains(t, f.alter(editT(protectionOn))[0], "3600000 on broker")
		require.ErrorIs(t, f.ask(configured("u", config.ProtectionKey, "true")), request.ErrPolicyViolation)
		f.must(configured("own", config.ProtectionKey, "true", "retention.ms", "-1"))
		f.must(configured("compacted", config.ProtectionKey, "true", "cleanup.policy", "compact"))
		f.must(request.AlterConfigs{Resources: []request.AlterConfig{editT(protectionOn)}, Restore: true})
		require.NoError(t, f.alter(editT(protectionOn + " segment.ms=5"))[0], "it is protected already")
	}
}
