package controller

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// This file checks the table "What the default covers" in docs/undo.md. Records leave the bucket only after a request
// to the controller, so the lists of requests and of keys bound what the commands and clients can do.

// The beginnings of the table's rows.
const (
	rowDeletion   = "deleting a topic"
	rowTrim       = "a trim by any client"
	rowLimit      = "a lower `retention.ms`"
	rowDefault    = "such a change of a default"
	rowTierOff    = "[switching the tier off]"
	rowResume     = "`tier resume`"
	rowFromStart  = "a retention that was too short"
	rowClock      = "a [wrong clock]"
	rowSource     = "a trim or an expiry at a mirror's source"
	rowCompacted  = "a trim, an expiry, a bad write"
	rowWindow     = "a shorter `remote.recovery.window.ms`"
	rowEarlierAge = "one that needs `tier attach --as-of`"
)

// mistake is one way to delete records of the topic "t" from the bucket. The topic has uploaded the offsets up to 100.
type mistake struct {
	name, row string
	// isException says that the row names this case after "except" or "unless".
	isException bool
	// file and prepare set the scene. Any window that they open has closed before the mistake.
	file    string
	prepare func(*fleet)
	request request.Request // only its type counts
	do      func(*fleet)
}

func altering(changes ...request.AlterConfig) func(*fleet) {
	return func(f *fleet) {
		for _, change := range changes {
			require.NoError(f.t, f.alter(change)[0])
		}
	}
}

// expire is what a leader asks for when retention is due, or a mirror's source has deleted records.
func (f *fleet) expire() {
	f.must(request.AdvanceLogStart{Partition: f.tp(), LeaderEpoch: f.part().LeaderEpoch, Offset: 100, BatchBase: 100})
}

func (f *fleet) trimAll() {
	f.must(request.NoteTrim{Topic: f.tp().Topic})
	f.expire()
}

// uploadHundred publishes an object of "t" with the offsets up to 100.
func (f *fleet) uploadHundred() {
	epoch := f.part().LeaderEpoch
	span := request.SegmentSpan{ID: segmentID("a"), End: 100, Key: "a"}
	f.must(request.StartSegment{Partition: f.tp(), LeaderEpoch: epoch, Span: span, Deadline: f.now.AddDate(0, 0, 1)})
	object := request.ObjectSummary{SegmentBytes: 1, IndexPosition: 1, ObjectBytes: 1}
	f.must(request.PublishSegment{Partition: f.tp(), LeaderEpoch: epoch, ID: span.ID, Object: object})
}

// recreate replaces "t" with a new topic, which create makes.
func (f *fleet) recreate(create ...request.Request) {
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
	for _, req := range create {
		f.must(req)
	}
	altering(editT("remote.storage.enable=true"))(f)
}

func (f *fleet) becomeMirrorTopic() {
	f.recreate(createOld, syncOld(sourceTopic("t", 1)))
	f.uploadHundred()
}

// switchingOff changes "t" while all replicas' local logs begin at an offset.
func switchingOff(change request.AlterConfig, localStart cluster.Offset) func(*fleet) {
	return func(f *fleet) {
		change.LocalStarts = map[request.Replica]cluster.Offset{}
		for _, id := range f.part().Replicas {
			change.LocalStarts[request.Replica{Partition: f.tp(), Broker: id}] = localStart
		}
		altering(change)(f)
		require.Equal(f.t, localStart, f.logStart())
	}
}

func mistakesOfCommands() []mistake {
	const off, allowed = "remote.storage.enable=false ", "remote.log.delete.on.disable"
	const window = config.RecoveryWindowKey
	compact := altering(editT("cleanup.policy=compact"))
	deleteTopic := func(f *fleet) { f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}}) }
	alter, advance := request.AlterConfigs{}, request.AdvanceLogStart{}
	return []mistake{
		{name: "topic delete", row: rowDeletion, request: request.DeleteTopics{}, do: deleteTopic},
		{name: "topic delete, compacted", row: rowDeletion, prepare: compact, do: deleteTopic},
		{name: "topic trim", row: rowTrim, request: request.NoteTrim{}, do: (*fleet).trimAll},
		{name: "a trim of Kafka Streams, without a note", row: rowTrim, isException: true, do: (*fleet).expire},
		{name: "a trim, compacted", row: rowCompacted, prepare: compact, do: (*fleet).trimAll},
		{name: "a switch to compact", row: rowCompacted, do: compact},
		{
			name:    "a switch to compact,delete",
			row:     rowCompacted,
			prepare: compact,
			do:      altering(editT("cleanup.policy=compact,delete")),
		},
		{name: "a first limit", row: rowLimit, isException: true, do: func(f *fleet) {
			f.recreate(configured("t", "retention.ms", "-1"))
			altering(editT("retention.ms=3600000"))(f)
		}},

		{name: "tier off", row: rowTierOff, request: alter, do: switchingOff(editT(off+allowed+"=true"), 100)},
		{
			name:    "tier off, allowed earlier",
			row:     rowTierOff,
			prepare: altering(editT(allowed + "=true")),
			do:      switchingOff(editT(off), 100),
		},
		{
			name: "tier off, by unsetting",
			row:  rowTierOff,
			do:   switchingOff(editT("remote.storage.enable "+allowed+"=true"), 100),
		},
		{name: "tier off, by replacing all keys", row: rowTierOff, do: switchingOff(replaceT(allowed+"=true"), 100)},
		{
			name: "the rest of an earlier tier",
			row:  rowTierOff,
			prepare: func(f *fleet) {
				switchingOff(editT(off+allowed+"=true"), 0)(f)
				altering(editT(allowed))(f)
			},
			do: switchingOff(editT(allowed+"=true"), 100),
		},
		{
			name: "tier off, to compact",
			row:  rowCompacted,
			do:   switchingOff(editT(off+allowed+"=true cleanup.policy=compact"), 100),
		},
		{name: "tier off, after compact", row: rowTierOff, prepare: compact, do: func(f *fleet) {
			altering(editT("cleanup.policy=delete"))(f)
			f.passWindow()
			switchingOff(editT(off+allowed+"=true"), 100)(f)
		}},

		{
			name:    "tier resume",
			row:     rowResume,
			prepare: func(f *fleet) { f.must(request.MarkRestore{Number: 1, Stage: request.RestoreNoticed}) },
			request: request.EaseHolds{},
			do: func(f *fleet) {
				f.must(request.EaseHolds{Topics: []cluster.TopicID{f.tp().Topic}, To: cluster.NoHold})
			},
		},
		{
			name:    "mirror promote, or failover",
			row:     rowResume,
			prepare: (*fleet).becomeMirrorTopic,
			request: request.PromoteMirrorTopics{},
			do: func(f *fleet) {
				f.must(request.PromoteMirrorTopics{Mirror: "old", Topics: []cluster.TopicID{f.tp().Topic}})
			},
		},
		{
			name: "a mirror topic gets its own retention",
			row:  rowResume,
			file: "log.retention.hours=8760",
			prepare: func(f *fleet) {
				f.becomeMirrorTopic()
				require.NoError(f.t, f.switchOwnRetention(true))
			},
			request: request.SyncMirrorTopics{},
			do:      func(f *fleet) { require.NoError(f.t, f.syncConfig("retention.ms", "1000")) },
		},
		{name: "the source deletes", row: rowSource, prepare: (*fleet).becomeMirrorTopic, do: (*fleet).expire},
		{
			name: "the broker whose file kept more is removed",
			row:  rowDefault,
			file: "log.retention.hours=1",
			prepare: func(f *fleet) {
				f.restartWith(2, "log.retention.hours=8760")
				f.fence(2)
			},
			request: request.UnregisterBroker{},
			do:      func(f *fleet) { f.must(request.UnregisterBroker{Broker: 2}) },
		},

		{name: "a short retention", row: rowFromStart, file: "log.retention.ms=1", request: advance, do: (*fleet).expire},
		{name: "a leader's clock is ahead", row: rowClock, do: (*fleet).expire},
		{name: "an earlier expiry", row: rowEarlierAge, do: (*fleet).expire},

		{name: "a window of 0", row: rowWindow, do: func(f *fleet) {
			f.trimAll()
			altering(editBroker("", window+"=0"))(f)
		}},
		{name: "a window is unset", row: rowWindow, prepare: altering(editBroker("", window+"=1000")), do: func(f *fleet) {
			f.expire()
			altering(editBroker("", window))(f)
		}},
	}
}

// mistakesOfKeys lowers each of config.DeletingKeys in each way in which a topic can get another value.
func mistakesOfKeys(t *testing.T) (all []mistake) {
	values := map[config.DeletingKey]struct{ more, less string }{
		config.PolicyLimit:        {"compact", "delete"},
		config.AgeLimit:           {"-1", "1000"},
		config.SizeLimit:          {"-1", "1"},
		config.CompactionLagLimit: {"86400000", "0"},
		config.TombstoneLimit:     {"86400000", "0"},
	}
	for _, key := range config.DeletingKeys {
		if key == config.WindowLimit ||
			key == config.OffsetsLimit { // one has its own row, and the other is not for records
			continue
		}
		value, known := values[key]
		require.True(t, known, "add %s here, and to the table in docs/undo.md", key.BrokerKey)
		ownMore, ownLess := key.TopicKey+"="+value.more, key.TopicKey+"="+value.less
		more, less := key.BrokerKey+"="+value.more, key.BrokerKey+"="+value.less
		restart := func(f *fleet) {
			f.restartWith(1, less)
			f.restartWith(2, less)
		}
		ways := []mistake{
			{name: "set on the topic", row: rowLimit, file: more, do: altering(editT(ownLess))},
			{
				name:    "unset on the topic",
				row:     rowLimit,
				file:    less,
				prepare: altering(editT(ownMore)),
				do:      altering(editT(key.TopicKey)),
			},
			{name: "lowered in the files", row: rowDefault, file: more, request: request.RegisterBroker{}, do: restart},
			{name: "set on the cluster", row: rowDefault, file: more, do: altering(editBroker("", less))},
			{
				name: "set on the brokers",
				row:  rowDefault,
				file: more,
				do:   altering(editBroker("1", less), editBroker("2", less)),
			},
			{
				name:    "unset on the cluster",
				row:     rowDefault,
				file:    less,
				prepare: altering(editBroker("", more)),
				do:      altering(editBroker("", key.BrokerKey)),
			},
			{
				name:    "unset on the brokers",
				row:     rowDefault,
				file:    less,
				prepare: altering(editBroker("1", more), editBroker("2", more)),
				do:      altering(editBroker("1", key.BrokerKey), editBroker("2", key.BrokerKey)),
			},
		}
		for _, m := range ways {
			if key == config.PolicyLimit && m.row == rowDefault && m.prepare != nil {
				continue // no request may make compact the default of a tiered topic, so there is none to unset
			}
			m.name = key.TopicKey + " " + m.name
			if key == config.CompactionLagLimit || key == config.TombstoneLimit { // they apply only to compacted topics
				prepare := m.prepare
				m.row = rowCompacted
				m.prepare = func(f *fleet) {
					altering(editT("cleanup.policy=compact"))(f)
					if prepare != nil {
						prepare(f)
					}
				}
			}
			all = append(all, m)
		}
	}
	return all
}

// isCovered makes the mistake, and reports whether the bucket keeps what it deletes for the default window.
func (m mistake) isCovered(t *testing.T) bool {
	f := newFleet(t, 2).on(1)
	for id := range cluster.BrokerID(2) {
		f.machine(id + 1).Features[image.OpeningsFeature] = request.FeatureRange{}
		f.restartWith(id+1, m.file)
	}
	altering(editT("remote.storage.enable=true"))(f)
	f.uploadHundred()
	if m.prepare != nil {
		m.prepare(f)
	}
	f.passWindow()
	require.Empty(t, f.openWindows())

	id, openInTime := f.tp().Topic, true
	f.applied = func(cmd command.Command, d *image.Delta) {
		f.store(cmd, d)
		for _, r := range cmd.Records {
			if _, deletes := r.(command.SegmentChanged); deletes && !d.From.WindowIsOpen(id, f.now) {
				openInTime = false // a leader could erase the objects before the next command
			}
		}
	}
	m.do(f)

	topic, exists := f.img.Topic("t")
	if !exists {
		return f.deleted[id].Topic == id && f.img.RecoveryWindow(0) == config.DefaultRecoveryWindow
	}
	policy := config.EffectiveTopic(f.c.knownDefaults(f.img.Brokers())[0].layersOf(topic)).CleanupPolicy
	almostADayLater := f.now.Add(config.DefaultRecoveryWindow - time.Minute)
	window := f.img.PresentRecoveryWindow(topic.ID, policy, &config.Broker{}, almostADayLater)
	return openInTime && window == config.DefaultRecoveryWindow
}

// undoTable returns the answer of each row, by the row's mistake.
func undoTable(t *testing.T) map[string]string {
	page, err := os.ReadFile("../../docs/undo.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| mistake | does a bucket's default cover it? |\n|---|---|\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	rows := map[string]string{}
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		rows[strings.TrimSpace(cells[1])] = strings.TrimSpace(cells[2])
	}
	return rows
}

// N20.
func TestTheManualSaysWhichMistakesTheDefaultWindowCovers(t *testing.T) {
	mistakes := slices.Concat(mistakesOfCommands(), mistakesOfKeys(t))
	tried := 0
	for row, answer := range undoTable(t) {
		require.Regexp(t, `^(yes|no)\b`, answer, row)
		inRow := slices.DeleteFunc(slices.Clone(mistakes), func(m mistake) bool { return !strings.HasPrefix(row, m.row) })
		require.NotEmpty(t, inRow, "no case checks the row %q", row)
		for _, m := range inRow {
			tried++
			t.Run(m.name, func(t *testing.T) {
				if m.isException {
					require.Regexp(t, "except|unless", answer)
				}
				require.Equal(t, strings.HasPrefix(answer, "yes") != m.isException, m.isCovered(t), "%s: %s", row, answer)
			})
		}
	}
	require.Equal(t, len(mistakes), tried, "the table lacks the row of a case")
}

// TestEveryRequestIsJudged fails for a new request until someone has decided whether it deletes from the bucket.
// TestEveryTopicKeyIsJudged does that for the keys.
func TestEveryRequestIsJudged(t *testing.T) {
	// These remove only objects whose records are stored again, or were given up by one of the mistakes.
	judged := strings.Fields(`AbandonSegment BeginImport RemoveDeletedTopic RemoveSegments ReplaceBackup SwapSegments`)
	// These are a recovery or an attachment, whose plan names each loss.
	judged = append(judged, strings.Fields(`AdoptObjects AttachTopics MarkRecovery MarkRestore RaiseCounters
		RecoverTopics RestoreSegments RestoreTopics`)...)
	// These delete no record.
	judged = append(judged, strings.Fields(`AddVoter AllocateProducerIDs AlterMirror AssignDirs ChangeAccess ChangeISR
		ChangeISRs CopyMirrorACLs CreateMirror CreatePartitions CreateTopics DeleteMirror DescribeMoves Drain ElectLeaders
		Heartbeat NoteCuts NoteDeletedGroup NoteSchemaID NoteSkippedOffsets NoteSourceLeaders PublishSegment
		PublishSegments Reassign Rebalance RebalanceByLoad RecordCleanPoint RegisterNode RemoveVoter SetJournalState
		StartSegment StopMirrorTopic UpdateFeatures`)...)
	for _, m := range slices.Concat(mistakesOfCommands(), mistakesOfKeys(t)) {
		judged = append(judged, typeName(m.request))
	}
	samples, err := os.ReadFile("../request/testdata/wire.golden") // it has a line for each type of request
	require.NoError(t, err)
	seen := 0
	for line := range strings.Lines(string(samples)) {
		if req, err := request.Decode([]byte(line)); err == nil && req != nil {
			seen++
			require.Contains(t, judged, typeName(req), "if it can delete records, add a mistake and its row in docs/undo.md")
		}
	}
	require.Greater(t, seen, 50)
}

func typeName(req request.Request) string {
	return strings.TrimPrefix(fmt.Sprintf("%T", req), "request.")
}
