package queuecoord

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/broker/storage/recordbatch"
)

// deadLetters returns the records of a topic as "source offset, key, value, other headers", with values cut short.
func (k *kit) deadLetters(of *replica) (all []string) {
	k.settled()
	p, err := k.q.readAnyTier(k.Context(), of, readRequest(0, 1<<24, false))
	require.NoError(k, err)
	defer p.release()
	for _, b := range p.batches {
		batch := make(recordbatch.Batch, b.bytes)
		require.NoError(k, p.readAt(batch, b.at))
		for r, err := range new(recordbatch.Decoder).Records(batch) {
			require.NoError(k, err)
			own, origin := r.Headers[:len(r.Headers)-6], r.Headers[len(r.Headers)-6:]
			text := fmt.Sprintf("%s %s %.8s", origin[2].Value, r.Key, r.Value)
			for _, h := range own {
				text += fmt.Sprintf(" %s=%.8s", h.Key, h.Value)
			}
			all = append(all, strings.TrimSpace(text))
		}
	}
	return all
}

func (k *kit) rejectAll() {
	s := k.session("m")
	k.fetch(s)
	require.NoError(k, k.acknowledge(s, 0, k.jobs.HighWatermark()-1, queue.Reject))
	s.Close()
}

func TestALetterHasAsMuchOfItsRecordAsFits(t *testing.T) {
	for copies, want := range map[bool][]string{
		true:  {"0 k a type=invoice type=paid", "1 k b try=2", "2 k c", "3"},
		false: {"0", "1", "2", "3"},
	} {
		bubble(t, func(k *kit) {
			dlq, large := k.create("dlq", "max.message.bytes=1000"), strings.Repeat("x", 1000)
			k.locked(func() { k.settings.DeadLetterCopy = copies })
			jobs := recordbatch.NewBuilder(recordbatch.Options{})
			add := func(value string, pairs ...string) {
				var headers []recordbatch.Header
				for _, pair := range pairs {
					name, text, _ := strings.Cut(pair, "=")
					headers = append(headers, recordbatch.Header{Key: name, Value: []byte(text)})
				}
				jobs.Add(time.Now().UnixMilli(), []byte("k"), []byte(value), headers...)
			}
			add("a", "type=invoice", "type=paid")
			add("b", "__dlq.errors.offset=77", "try=2")
			add("c", "trace="+large)
			add(large, "type=invoice")
			require.NoError(k, k.q.appendDeadLetters(k.Context(), k.jobs.TopicPartition(), jobs.Build()))
			k.rejectAll()
			k.is(want, k.deadLetters(dlq))
		})
	}
}

func TestARefusedLetterGoesWithoutItsRecord(t *testing.T) {
	bubble(t, func(k *kit) {
		dlq, noise := k.create("dlq", "compression.type=snappy"), make([]byte, 1048200)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // compression makes it larger
		k.write("a", string(noise), "c")
		k.rejectAll()
		k.is([]string{"0 k a", "1", "2 k c"}, k.deadLetters(dlq))
	})
}

func TestARefusedBatchIsSplit(t *testing.T) {
	bubble(t, func(k *kit) {
		dlq := k.create("dlq")
		dlq.refusesAbove.Store(800)
		k.write("a", "b", strings.Repeat("c", 800), "d", "e")
		k.rejectAll()
		k.is([]string{"0 k a", "1 k b", "2", "3 k d", "4 k e"}, k.deadLetters(dlq))
	})
}

func TestLettersToACompactedTopicHaveKeys(t *testing.T) {
	bubble(t, func(k *kit) {
		dlq := k.create("dlq", "cleanup.policy=compact", "max.message.bytes=1000")
		k.write(strings.Repeat("a", 2000), "b")
		k.rejectAll()
		k.is([]string{"0 g:jobs:0:0", "1 k b"}, k.deadLetters(dlq))
	})
}

func TestOffsetsWithoutARecordGetNoLetter(t *testing.T) {
	for copies, want := range map[bool][]string{true: {"0 k a", "3 k d"}, false: {"0", "3"}} {
		bubble(t, func(k *kit) {
			dlq := k.create("dlq")
			k.write("a")
			_, _, err := k.jobs.Append(partition.AppendRequest{
				Records:      batchOf("b", "c").AppendWithoutRecords(nil),
				RequiredAcks: 1,
				Origin:       partition.FromCoordinator,
			})
			require.NoError(k, err)
			k.write("d")
			k.locked(func() {
				k.settings.DeadLetterCopy, k.stored.Runs = copies, []group.Run{{Last: 3, State: group.RunExhausted}}
			})
			k.elect()
			k.is(want, k.deadLetters(dlq))
			q := k.settled()
			k.is([]int64{4, 2, 0}, []int64{int64(q.Start), q.DeadLetters, q.Dropped})
		}, "cleanup.policy=compact")
	}
}

func TestOffsetsWithoutARecordDoNotCountAsDropped(t *testing.T) {
	bubble(t, func(k *kit) {
		_, _, err := k.jobs.Append(partition.AppendRequest{
			Records:      batchOf("a", "b").AppendWithoutRecords(nil),
			RequiredAcks: 1,
			Origin:       partition.FromCoordinator,
		})
		require.NoError(k, err)
		k.write("c")
		k.locked(func() {
			k.settings.DeadLetterTopic, k.stored.Runs = "", []group.Run{{Last: 2, State: group.RunExhausted}}
		})
		k.elect()
		q := k.settled()
		k.is([]int64{3, 1}, []int64{int64(q.Start), q.Dropped})
	}, "cleanup.policy=compact")
}

func TestAnUnreadableRecordHoldsUpNoOtherRun(t *testing.T) {
	bubble(t, func(k *kit) {
		dlq := k.create("dlq")
		k.write("a", "b")
		k.write("c")
		k.jobs.unreadable.Store(2)
		k.locked(func() {
			k.stored.Runs = []group.Run{{State: group.RunRejected}, {First: 2, Last: 2, State: group.RunRejected}}
		})
		k.elect()
		k.is([]string{"2 k c"}, k.deadLetters(dlq))
		require.Contains(k, k.q.Snapshot("g")[0].Stuck, "offset 0")
		k.jobs.unreadable.Store(0)
		k.is([]string{"2 k c", "0 k a"}, k.deadLetters(dlq))
	})
}

// V1, V3 and V5.
func TestNothingGoesOnBeforeTheSave(t *testing.T) {
	bubble(t, func(k *kit) {
		dlq, s := k.create("dlq"), k.session("m")
		k.write("a")
		k.is("0-0#1", k.fetch(s))
		k.locked(func() { k.outage = group.ErrNotCoordinator })
		require.ErrorIs(k, k.acknowledge(s, 0, 0, queue.Reject), context.DeadlineExceeded)
		k.write("b")
		k.is("", k.fetch(s))
		require.Empty(k, k.deadLetters(dlq))
		k.locked(func() { k.outage = nil })
		k.is([]string{"0 k a"}, k.deadLetters(dlq))
		k.is("1-1#1", k.fetch(s))
	})
}

func TestWaitingLettersAreDroppedWithTheirSetting(t *testing.T) {
	bubble(t, func(k *kit) {
		k.write("a", "b")
		k.rejectAll()
		k.is(0, k.settled().Start)
		k.locked(func() { k.settings.DeadLetterTopic = "" })
		k.is(2, k.settled().Dropped)
	})
}

func TestADeadLetterTopicIsNotCreatedUnderARefusedName(t *testing.T) {
	bubble(t, func(k *kit) {
		refusal := errors.New("a mirror needs it")
		k.q.cfg.RefuseAutoCreation = func(context.Context, []string) map[string]error {
			return map[string]error{"dlq": refusal}
		}
		_, err := k.q.deadLetterTopic(k.Context(), k.Image(), group.ShareSettings{
			DeadLetterTopic:      "dlq",
			DeadLetterAutoCreate: true,
		})
		require.ErrorIs(k, err, refusal)
	})
}
