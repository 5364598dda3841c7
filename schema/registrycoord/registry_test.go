package registrycoord

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/schema/registry"
)

var deleteA = registry.Change{Op: registry.DeleteSubject, Subject: "a"}

func TestOnlyAChangeWithAnEffectCreatesTheTopic(t *testing.T) {
	bubble(t, func(k *kit) {
		k.requireSubjects()
		k.requireCode(registry.CodeNoSubject, k.change(k.other, deleteA))
		require.False(k, k.other.InUse())
		require.Equal(k, 1, k.register(k.other, "a"))
		require.False(k, k.topic().Tiered)
	})
}

// L1 and L5.
func TestEveryBrokerSeesEachAcknowledgedChange(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		k.requireSubjects("a")
		require.NoError(k, k.other.Read(k.Context(), func(s *registry.State) error {
			k.register(k.other, "b")
			k.requireSubjects("a", "b")
			require.Equal(k, []string{"a"}, s.Subjects(false), "a running query keeps its state")
			return nil
		}))
		k.elect(2)
		require.NoError(k, k.change(k.leader, deleteA))
		k.requireSubjects("b")
		k.requireCode(registry.CodeNoSubject, k.change(k.leader, registry.Change{Op: registry.DeleteSubject, Subject: "c"}))
	})
}

// L1.
func TestAnOutageLeavesOnlyKnownIDsReadable(t *testing.T) {
	for name, begin := range map[string]func(*kit){
		"no controller":       func(k *kit) { k.noController.Store(true) },
		"no leader":           func(k *kit) { k.elect(cluster.NoBroker) },
		"dead leader":         func(k *kit) { k.net.Host("b1").Kill() },
		"frozen leader":       func(k *kit) { k.net.Host("b1").Freeze() },
		"store is ahead":      func(k *kit) { k.withheld.Store(true) },
		"log in an old epoch": func(k *kit) { k.meta.SetPartition(k.log.Load().TopicPartition(), images.Healthy(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(k *kit) {
				known := k.register(k.leader, "a")
				k.requireSubjects("a")
				unseen := k.register(k.leader, "b")
				begin(k)
				began := time.Now()
				require.NoError(k, k.other.ReadByID(k.Context(), known, anyQuery))
				require.Less(k, time.Since(began), time.Second)
				k.requireCode(registry.CodeUnavailable, k.other.ReadByID(k.Context(), unseen, anyQuery))
				require.Less(k, time.Since(began), 10*time.Second, "clients wait no longer")
				k.requireCode(registry.CodeUnavailable, k.other.Read(k.Context(), anyQuery))
				k.requireCode(registry.CodeUnavailable, k.change(k.other, deleteA))
			})
		})
	}
}

// L2. All changes are checked against the same state before any of them is decided.
func TestConcurrentChangesAreDecidedOneAtATime(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "first")
		k.leader.deciding <- struct{}{}
		ids := make([]int, 6)
		var clients sync.WaitGroup
		for i := range ids {
			clients.Go(func() {
				c := registration(fmt.Sprint("s", i))
				c.Subject = []string{"a", "b", "c"}[i/2]
				out, err := []*Registry{k.leader, k.other}[i%2].Change(k.Context(), c)
				if refusal, ok := errors.AsType[*registry.Error](err); ok {
					assert.Equal(k, http.StatusConflict, refusal.Status())
				}
				ids[i] = out.ID
			})
		}
		synctest.Wait()
		<-k.leader.deciding
		clients.Wait()
		require.ElementsMatch(k, []int{0, 0, 0, 2, 3, 4}, ids, "each subject takes one of its two incompatible schemas")
		k.requireSubjects("first", "a", "b", "c")
	})
}

// L2.
func TestNothingIsDecidedAfterAnUncommittedRecord(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		k.setISR(1, 2)
		k.requireCode(registry.CodeUnavailable, k.change(k.leader, registration("b")))
		k.requireCode(registry.CodeUnavailable, k.change(k.leader, registration("c")))
		k.requireSubjects("a")
		k.setISR(1)
		k.requireSubjects("a", "b")
	})
}

func TestOnlyARepeatableChangeIsRepeatedAfterALostAnswer(t *testing.T) {
	loseAnswer := func(k *kit) {
		k.register(k.other, "a")
		k.net.CutOneWay("b1", "b2")
		time.AfterFunc(time.Second, func() { k.elect(2) })
	}
	bubble(t, func(k *kit) {
		loseAnswer(k)
		require.Equal(k, 2, k.register(k.other, "b"))
		require.EqualValues(k, 2, k.log.Load().LogEndOffset())
	})
	bubble(t, func(k *kit) {
		loseAnswer(k)
		k.requireCode(registry.CodeUnavailable, k.change(k.other, deleteA))
		k.net.RepairAll()
		k.requireSubjects()
	})
}

func TestAChangeThatReachedNoLeaderIsRepeated(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		k.net.Refuse("b1", "b2")
		time.AfterFunc(time.Second, k.net.RepairAll)
		require.NoError(k, k.change(k.other, deleteA))
	})
}

// L3. The new log is shorter than the old replay, as long, or longer.
func TestAReplayStartsAgainOnAnotherLog(t *testing.T) {
	for name, replace := range map[string]func(*kit){
		"unclean election": (*kit).emptyLog,
		"another topic":    func(k *kit) { k.meta.Apply(command.TopicDeleted{Topic: k.topic().ID}) },
	} {
		for _, subjects := range [][]string{{"x"}, {"x", "y"}, {"x", "y", "z"}} {
			t.Run(fmt.Sprint(name, subjects), func(t *testing.T) {
				bubble(t, func(k *kit) {
					k.register(k.leader, "a")
					k.register(k.leader, "b")
					k.requireSubjects("a", "b")
					replace(k)
					for i, subject := range subjects {
						require.Equal(k, 3+i, k.register(k.leader, subject), "lost ids are not used again")
					}
					k.requireSubjects(subjects...)
				})
			})
		}
	}
}

func TestAReplayTakesSeveralReadsOfALongLog(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		for range 2 {
			k.write(`{"kind":"settings"}` + strings.Repeat(" ", readMaxBytes/2))
		}
		require.NoError(k, k.leader.Read(k.Context(), anyQuery))
		_, replay := k.leader.current()
		require.EqualValues(k, 3, replay.Next)
	})
}

func TestAnUnknownRecordIsNeverSkipped(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		k.write(`{"kind":"of a later release"}`)
		for range 2 {
			k.requireCode(registry.CodeUnavailable, k.other.Read(k.Context(), anyQuery))
			k.requireCode(registry.CodeUnavailable, k.change(k.other, registration("b")))
		}
	})
}

// L4.
func TestAMissingTopicIsNotAlwaysAnEmptyRegistry(t *testing.T) {
	for name, prepare := range map[string]func(*kit){
		"another cluster's store": func(k *kit) { k.foreignStore.Store(true) },
		"running recovery":        func(k *kit) { k.meta.Apply(command.RecoveryMarked{Running: true}) },
		"partial recovery":        func(k *kit) { k.meta.Apply(k.meta.Image().PartlyRecoveredRecords(true)...) },
		"a client's topic": func(k *kit) {
			k.meta.AddTopic(command.TopicCreated{Name: cluster.SchemasTopic}, images.Healthy(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(k *kit) {
				prepare(k)
				before := k.meta.Image()
				k.requireCode(registry.CodeUnavailable, k.other.Read(k.Context(), anyQuery))
				k.requireCode(registry.CodeUnavailable, k.change(k.other, registration("a")))
				require.Same(k, before, k.meta.Image())
			})
		})
	}
}

func TestAnIDIsUsedOnlyOnceTheStoreAndTheControllerHaveIt(t *testing.T) {
	bubble(t, func(k *kit) {
		k.hasStore.Store(true)
		for _, outage := range []*atomic.Bool{&k.storeDown, &k.submitFails} {
			outage.Store(true)
			err := k.change(k.other, registration("a"))
			k.requireCode(registry.CodeUnavailable, err)
			require.ErrorContains(k, err, errInjected.Error(), "the timeout does not hide the cause")
			k.requireSubjects()
			outage.Store(false)
		}
		require.Equal(k, 1, k.register(k.other, "a"))
		k.storeDown.Store(true)
		require.Equal(k, 2, k.register(k.other, "b"), "the store has a reservation for more ids")
	})
}

func TestTheTopicIsTieredOnceTheClusterHasAStore(t *testing.T) {
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		k.hasStore.Store(true)
		k.register(k.leader, "b")
		require.True(k, k.topic().Tiered)
	})
	bubble(t, func(k *kit) {
		k.register(k.leader, "a")
		time.AfterFunc(time.Minute, func() { k.hasStore.Store(true) })
		k.other.EnsureTopicTiered(k.Context())
		require.True(k, k.topic().Tiered)
	})
}

func TestAClientsTopicIsCopiedBeforeItIsDeleted(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.AddTopic(command.TopicCreated{Name: cluster.SchemasTopic}, images.Healthy(1))
		require.Regexp(k, "recover again.*copy the records.*delete it", k.other.Read(k.Context(), anyQuery))
	})
}
