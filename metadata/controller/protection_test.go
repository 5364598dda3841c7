package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/request"
)

const protectionOn, protectionOff = config.ProtectionKey + "=true", config.ProtectionKey + "=false"

// edit returns a change from words: KEY=VALUE sets, KEY+=VALUE appends, KEY-=VALUE subtracts, and KEY deletes.
func edit(kind request.ConfigResourceKind, name, words string) request.AlterConfig {
	a := request.AlterConfig{Kind: kind, Name: name}
	for word := range strings.FieldsSeq(words) {
		key, value, set := strings.Cut(word, "=")
		op := request.ConfigOp{Key: strings.TrimRight(key, "+-"), Value: value}
		switch {
		case !set:
			op.Op = request.ConfigDelete
		case strings.HasSuffix(key, "+"):
			op.Op = request.ConfigAppend
		case strings.HasSuffix(key, "-"):
			op.Op = request.ConfigSubtract
		}
		a.Ops = append(a.Ops, op)
	}
	return a
}

func editT(words string) request.AlterConfig { return edit(request.TopicResource, "t", words) }

func editBroker(id, words string) request.AlterConfig { return edit(request.BrokerResource, id, words) }

func replaceT(words string) request.AlterConfig {
	a := editT(words)
	a.Replace = true
	return a
}

// alter returns the outcome of each resource, and requires that validation alone answers the same.
func (f *fleet) alter(resources ...request.AlterConfig) []error {
	var outcomes [2]request.Outcomes
	for i := range outcomes {
		out := f.c.Handle(request.AlterConfigs{Resources: resources, ValidateOnly: i == 0}, f.now)
		f.play(out)
		result, err := out.Reply(f.img)
		require.NoError(f.t, err)
		outcomes[i] = result.(request.Outcomes)
	}
	require.Equal(f.t, outcomes[0].Errs, outcomes[1].Errs)
	return outcomes[1].Errs
}

// protectedFleet has the protected topic "t", with further KEY=VALUE words.
func protectedFleet(t *testing.T, words string) *fleet {
	f := newFleet(t, 3)
	f.must(configured("t", strings.Fields(strings.ReplaceAll(protectionOn+" "+words, "=", " "))...))
	return f
}

func TestProtectionJudgesATopicsChanges(t *testing.T) {
	const tiered, compact = "remote.storage.enable=true", "cleanup.policy=compact"
	for _, c := range []struct {
		has    string
		change request.AlterConfig
		want   error
	}{
		{"", editT("retention.ms=1000"), request.ErrPolicyViolation},
		{"retention.ms=-1", editT("retention.ms=900000000000"), request.ErrPolicyViolation},
		{"retention.ms=-1", editT("retention.ms"), request.ErrPolicyViolation},
		{"retention.ms=-1", replaceT(""), request.ErrPolicyViolation},
		{"", editT("retention.bytes=1000000000000"), request.ErrPolicyViolation},
		{"retention.bytes=10", editT("retention.bytes=9 retention.ms=-1"), request.ErrPolicyViolation},
		{"", editT(compact), request.ErrPolicyViolation},
		{"", editT("cleanup.policy+=compact"), request.ErrPolicyViolation},
		{compact, editT("cleanup.policy"), request.ErrPolicyViolation},
		{compact + " retention.ms=-1", editT("cleanup.policy+=delete"), request.ErrPolicyViolation},
		{compact, editT("delete.retention.ms=1"), request.ErrPolicyViolation},
		{compact + " min.compaction.lag.ms=10", editT("min.compaction.lag.ms"), request.ErrPolicyViolation},
		{tiered, editT("remote.storage.enable=false remote.log.delete.on.disable=true"), request.ErrPolicyViolation},
		{tiered + " local.retention.ms=5000", editT("retention.ms=1000"), request.ErrPolicyViolation},
		{"", editT("remote.log.delete.on.disable=true"), request.ErrPolicyViolation},
		{"", editT(protectionOff + " segment.ms=5"), request.ErrPolicyViolation},
		{"", editT(config.ProtectionKey + " retention.ms=-1"), request.ErrPolicyViolation},
		{"segment.ms=5", replaceT(protectionOff), request.ErrPolicyViolation},
		{"retention.ms=-1", editT("retention.ms=soon"), request.ErrInvalidConfig},
		{"", editT(config.ProtectionKey + "=no"), request.ErrInvalidConfig},

		{"", editT("retention.ms=-1"), nil},
		{"retention.ms=1000 retention.bytes=10", editT("retention.ms retention.bytes=11"), nil},
		{"retention.ms=-1", replaceT("retention.ms=-1 segment.ms=5"), nil},
		{"cleanup.policy=compact,delete", editT("cleanup.policy-=delete"), nil},
		{"", editT("cleanup.policy="), nil},
		{compact, editT("retention.ms=1 max.compaction.lag.ms=1 min.cleanable.dirty.ratio=0"), nil},
		{"", editT("delete.retention.ms=1 unclean.leader.election.enable=true"), nil},
		{"", editT(tiered), nil},
		{tiered, editT("local.retention.ms=1 local.retention.bytes=1"), nil},
		{tiered, editT("remote.log.copy.disable=true remote.log.delete.on.disable=true"), nil},
	} {
		f := protectedFleet(t, c.has)
		require.ErrorIs(t, f.alter(c.change)[0], c.want, "%q, then %+v", c.has, c.change)
		require.True(t, f.topic("t").Protected(), "%q, then %+v", c.has, c.change)
	}
}

// TestEveryTopicKeyIsJudged fails for a new topic key until someone has decided whether it can discard records.
func TestEveryTopicKeyIsJudged(t *testing.T) {
	judged := append([]string{config.ProtectionKey, "remote.storage.enable", "remote.log.delete.on.disable"},
		config.RetentionKeys...)
	harmless := strings.Fields(`compression.gzip.level compression.lz4.level compression.type compression.zstd.level
		errors.deadletterqueue.group.enable file.delete.delay.ms flush.messages flush.ms follower.replication.throttled.replicas
		index.interval.bytes internal.segment.bytes leader.replication.throttled.replicas local.retention.bytes local.retention.ms
		max.compaction.lag.ms max.decompressed.message.bytes max.message.bytes message.timestamp.after.max.ms
		message.timestamp.before.max.ms message.timestamp.type min.cleanable.dirty.ratio min.insync.replicas preallocate
		remote.compression.type remote.key.index.enable
		reassignment.throttled.rate remote.copy.lag.bytes remote.copy.lag.ms remote.copy.max.lag.ms remote.log.copy.disable
		segment.bytes segment.index.bytes segment.jitter.ms segment.ms unclean.leader.election.enable write.path`)
	for _, k := range config.TopicKeys() {
		if !config.IsMirrorStateKey(k.Name) && !config.IsAttachStateKey(k.Name) { // clients cannot set those
			require.Contains(t, slices.Concat(judged, harmless), k.Name,
				"add the key to config.Retention if it can discard records")
		}
	}
}

func TestProtectionIsLiftedAlone(t *testing.T) {
	for _, lift := range []request.AlterConfig{
		editT(protectionOff), editT(config.ProtectionKey), editT(protectionOff + " retention.ms=-1"),
		replaceT(protectionOff + " retention.ms=-1"),
	} {
		f := protectedFleet(t, "retention.ms=-1")
		f.newController()
		byName := request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}}
		require.ErrorContains(t, f.ask(byName), "topic alter t --config deletion.protection=false")
		byID := f.ask(request.DeleteTopics{Topics: []request.TopicRef{{ID: f.tp().Topic}}})
		require.ErrorIs(t, byID, request.ErrPolicyViolation)
		require.ErrorContains(t, byID, "topic alter NAME")
		require.ErrorIs(t, f.alter(lift, editBroker("", "log.roll.ms=5"))[0], request.ErrPolicyViolation)
		require.ErrorIs(t, f.alter(lift, lift)[0], request.ErrInvalidRequest)
		require.NoError(t, f.alter(lift)[0])
		f.must(byName)
	}
}

func TestRefusedReplacementNamesTheKeysThatItOmits(t *testing.T) {
	f := protectedFleet(t, "retention.ms=-1 segment.ms=60000")
	for _, words := range []string{"max.message.bytes=5000", protectionOff} {
		require.ErrorContains(t, f.alter(replaceT(words))[0], "omits, here retention.ms, segment.ms.", words)
	}
	for _, change := range []request.AlterConfig{editT("retention.ms"), replaceT("retention.ms=5 segment.ms=60000")} {
		err := f.alter(change)[0]
		require.ErrorIs(t, err, request.ErrPolicyViolation)
		require.NotContains(t, err.Error(), "omits")
	}
}

func TestTheRequestThatProtectsDiscardsNothing(t *testing.T) {
	f := newFleet(t, 1)
	f.must(configured("t", "retention.ms", "-1"))
	require.ErrorIs(t, f.alter(replaceT(protectionOn))[0], request.ErrPolicyViolation, "it would drop retention.ms")
	errs := f.alter(editBroker("", "log.retention.bytes=1"), editT(config.ProtectionKey+"=TRUE"))
	require.ErrorIs(t, errs[0], request.ErrPolicyViolation)
	require.NoError(t, errs[1])
}

func TestProtectionJudgesInheritedDefaults(t *testing.T) {
	f := protectedFleet(t, "remote.storage.enable=true")
	for _, id := range []string{"", "1", "3"} {
		for _, words := range []string{
			"log.retention.ms=1000", "log.retention.bytes=1000", "log.cleanup.policy=compact,delete",
		} {
			err := f.alter(editBroker(id, words))[0]
			require.ErrorIs(t, err, request.ErrPolicyViolation, "%s for %q", words, id)
			require.ErrorContains(t, err, "would lose records: t.")
		}
	}
	hiding := editBroker("", "log.retention.ms=1000")
	hiding.HiddenTopics = []string{"t"}
	require.ErrorContains(t, f.alter(hiding)[0], "would lose records: 1 not named here.")

	require.NoError(t, f.alter(editBroker("", "log.retention.ms=-1 log.local.retention.ms=1"))[0])
	require.ErrorIs(t, f.alter(editBroker("", "log.retention.ms"))[0], request.ErrPolicyViolation)
	require.NoError(t, f.alter(editT("retention.ms=-1"))[0])
	errs := f.alter(editBroker("", "log.retention.ms=1000"), editT("retention.ms"))
	require.ErrorIs(t, errs[0], request.ErrPolicyViolation, "each is harmless alone")
	require.NoError(t, errs[1])

	require.NoError(t, f.alter(editT("retention.ms=-1"))[0])
	require.NoError(t, f.alter(editBroker("2", "log.retention.ms=1000"))[0], "the topic no longer inherits it")
	require.ErrorIs(t, f.alter(editT("retention.ms"))[0], request.ErrPolicyViolation, "broker 2 would keep less")
}

func TestProtectionKnowsEachBrokersFile(t *testing.T) {
	f := newFleet(t, 2)
	short, _, err := config.ParseBroker(map[string]string{"log.retention.hours": "1"})
	require.NoError(t, err)
	f.machine(3).Defaults = short.SharedDefaults()
	f.join(3)
	f.must(configured("t", config.ProtectionKey, "true", "retention.ms", "86400000"))
	require.ErrorIs(t, f.alter(editT("retention.ms"))[0], request.ErrPolicyViolation)
}

func TestReadOnlyTopicsCannotBeProtected(t *testing.T) {
	for _, f := range []*fleet{mirroringFleet(t), attachedFleet(t, config.AttachFollowed, 0)} {
		require.ErrorContains(t, f.alter(editT(protectionOn))[0], "Protect the topic there")
	}
}

func TestCancellingAMoveKeepsAProtectedTopicsRecords(t *testing.T) {
	f := newFleet(t, 3).on(1)
	require.NoError(t, f.alter(editT(protectionOn + " unclean.leader.election.enable=true"))[0])
	f.must(move(2, 3))
	f.inSync(1, 2)
	f.fence(1)
	f.boot(1)
	f.has("leader=2")
	require.ErrorIs(t, f.ask(move()), request.ErrPolicyViolation)
	require.NoError(t, f.alter(editT(protectionOff))[0])
	f.must(move())
}

func TestProtectionJudgesTwoDefaultsTogether(t *testing.T) {
	f := newFleet(t, 2)
	require.NoError(t, f.startWith(2, "log.retention.hours=1"))
	const day = "log.retention.ms=86400000"
	require.Equal(t, []error{nil, nil}, f.alter(editBroker("2", day), editBroker("", day)))
	f.must(configured("t", config.ProtectionKey, "true"))
	errs := f.alter(editBroker("2", "log.retention.ms"), editBroker("", "log.retention.ms"))
	require.NoError(t, errs[0], "the cluster's default still says a day")
	require.ErrorIs(t, errs[1], request.ErrPolicyViolation, "broker 2 would fall back to its file")
}

func TestAProtectedTopicInheritsNoUncleanElection(t *testing.T) {
	const unclean = uncleanElectionConfigKey + "=true"
	for _, remedy := range []string{unclean, protectionOff} {
		f := newFleet(t, 2).on(1, 2)
		require.Equal(t, []error{nil, nil}, f.alter(editBroker("", unclean), editT(protectionOn)))
		f.inSync(1)
		f.fence(1)
		f.has("leader=-1")
		require.NoError(t, f.alter(editT(remedy))[0])
		f.has("leader=2")
	}
}
