package mirrorcoord

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/internal/finding"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

var (
	wholeMirror = PromotionRequest{Mirror: oldMirror.Name, Execute: true, Run: "first"}
	errInjected = errors.New("injected")
)

func codesOf(findings []finding.Finding) (codes []finding.Code) {
	for _, f := range findings {
		codes = append(codes, f.Code)
	}
	return codes
}

// duringStandstill runs f between the two observations of a promotion that begins now.
func duringStandstill(f func()) { time.AfterFunc(mirror.StandstillPeriod/2, f) }

func requireUnchanged(t *testing.T, w *world, p mirror.Promotion) {
	t.Helper()
	// on synctest's clock; an attempt that went on in the background would end by then
	time.Sleep(2 * mirror.StandstillPeriod)
	require.False(t, p.Done)
	require.Empty(t, w.changes())
}

func requireWholeMirrorPromoted(t *testing.T, w *world, p mirror.Promotion) {
	t.Helper()
	require.Empty(t, p.Obstacles)
	require.Empty(t, p.Failures)
	require.True(t, p.Done)
	require.Empty(t, w.mirrorTopics())
	require.False(t, w.mirrorExists())
}

func TestPromotionKeepsTheOrderOfItsSteps(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		began := time.Now()
		p, err := w.brokers[2].Promote(t.Context(), wholeMirror) // it passes the request to the mirror coordinator
		require.NoError(t, err)
		requireWholeMirrorPromoted(t, w, p)
		require.Equal(t, mirror.StandstillPeriod, time.Since(began))

		// A regular round falls due during the standstill, and must wait until the end.
		observation := []string{readConfigs, readOffsets, readStates, storeOffsets, readStates, readEnds}
		change := []string{promoteTopics, askWritable, readEnds, skipSchemaIDs, deleteMirror}
		want := slices.Concat(observation, []string{verifySchemas}, observation, change)
		steps := w.recorded()
		require.Equal(t, want, steps[:min(len(want), len(steps))])
	})
}

func TestPlansChangeNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, plan := range []func(context.Context, PromotionRequest) (mirror.Promotion, error){
			w.brokers[1].Promote, w.brokers[1].FailOver,
		} {
			began := time.Now()
			p, err := plan(t.Context(), PromotionRequest{Mirror: oldMirror.Name})
			require.NoError(t, err)
			require.Less(t, time.Since(began), mirror.StandstillPeriod)
			require.Empty(t, p.Obstacles)
			require.Len(t, p.Topics, 2)
			require.Equal(t, []mirror.GroupStatus{{Name: "billing", State: mirror.GroupEqual, Partitions: 1}}, p.Groups)
			require.True(t, p.DeletesMirror)
			requireUnchanged(t, w, p)
		}
	})
}

func TestPromotionRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		arrange     func(*world, *PromotionRequest)
		want        string
		unavailable bool
	}{
		"an unknown mirror": {
			arrange: func(_ *world, req *PromotionRequest) { req.Mirror = "other" },
			want:    `there is no mirror "other"`,
		},
		"a topic that is not the mirror's": {
			arrange: func(w *world, req *PromotionRequest) {
				w.addTopic("local", 1, "")
				req.Topics = []string{"orders", "local"}
			},
			want: `has no topic "local"`,
		},
		"a deleted mirror": {
			arrange: func(w *world, _ *PromotionRequest) { w.removeMirror() },
			want:    "strandline mirror failover",
		},
		"metadata that may be old": {
			arrange:     func(w *world, _ *PromotionRequest) { w.set(func(f *facts) { f.catchUpErr = errInjected }) },
			want:        "the controller has not answered",
			unavailable: true,
		},
		"a mirror coordinator out of reach": {
			arrange:     func(w *world, _ *PromotionRequest) { w.net.Refuse("b1", "b2") },
			want:        ErrUnavailable.Error(),
			unavailable: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				req := wholeMirror
				c.arrange(w, &req)
				p, err := w.brokers[2].Promote(t.Context(), req)
				require.ErrorContains(t, err, c.want)
				require.Equal(t, c.unavailable, errors.Is(err, ErrUnavailable))
				requireUnchanged(t, w, p)
			})
		})
	}
}

// Each obstacle arises once before the first observation, and once before the second.
func TestObstaclesStopAPromotion(t *testing.T) {
	for name, c := range map[string]struct {
		arise func(*world)
		want  finding.Code
		final bool
	}{
		"a partition is behind": {
			arise: func(w *world) { w.set(func(f *facts) { f.copiedEnds["payments"]-- }) },
			want:  "partition-is-behind",
		},
		"only a former leader answers": {
			arise: func(w *world) { w.net.Cut("b1", "b2") },
			want:  "partition-waits",
		},
		"a group's offsets are not stored": {
			arise: func(w *world) { w.fail(storeOffsets, errInjected) },
			want:  "group-is-behind",
		},
		"the source is silent": {
			arise: func(w *world) { w.set(func(f *facts) { f.sourceIsSilent = true }) },
			want:  "source-is-not-listed",
		},
		"a topic has stopped": {
			arise: func(w *world) {
				topic, _ := w.Image().Topic("payments")
				w.configure(topic.ID, command.ConfigChange{Key: config.MirrorStoppedKey, Value: "it differs"})
			},
			want:  mirror.CodeTopicStopped,
			final: true,
		},
		"a topic's name is taken": {arise: takeName, want: mirror.CodeNameTaken, final: true},
	} {
		for when, schedule := range map[string]func(func()){"at first": func(f func()) { f() }, "later": duringStandstill} {
			t.Run(name+" "+when, func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					schedule(func() { c.arise(w) })
					p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
					require.NoError(t, err)
					require.Contains(t, codesOf(p.Obstacles), c.want)
					require.Equal(t, c.final, p.Final)
					requireUnchanged(t, w, p)
				})
			})
		}
	}
}

// takeName gives both clusters a topic of the same name, which the mirror therefore cannot copy.
func takeName(w *world) {
	w.addTopic("taken", 1, "")
	w.set(func(f *facts) { f.sourceEnds["taken"] = 0 })
}

func TestSchemasThatDifferStopAPromotion(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.refusedSchemas = []string{"id 4 is another schema here"} })
		w.fail(verifySchemas, errInjected)
		p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
		require.NoError(t, err)
		require.Equal(t, []finding.Code{"schema-is-refused", "schemas-are-not-copied"}, codesOf(p.Obstacles))
		requireUnchanged(t, w, p)
	})
}

// The mirror keeps up here, so neither observation finds an obstacle by itself.
func TestSourceMustStandStill(t *testing.T) {
	for want, change := range map[finding.Code]func(*facts){
		"group-still-commits": func(f *facts) { f.committed++ },
		"source-is-still-written": func(f *facts) {
			f.sourceEnds["payments"]++
			f.copiedEnds["payments"]++
		},
	} {
		t.Run(string(want), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				duringStandstill(func() { w.set(change) })
				p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				require.Equal(t, []finding.Code{want}, codesOf(p.Obstacles))
				requireUnchanged(t, w, p)

				p, err = w.brokers[1].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				requireWholeMirrorPromoted(t, w, p)
			})
		})
	}
}

func TestPromotionOfOneTopicIgnoresTheOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		takeName(w)
		w.set(func(f *facts) { f.copiedEnds["orders"] = 0 }) // so its group is behind too
		p, err := w.brokers[1].Promote(t.Context(), PromotionRequest{
			Mirror:  oldMirror.Name,
			Topics:  []string{"payments"},
			Execute: true,
		})
		require.NoError(t, err)
		require.Empty(t, p.Obstacles)
		require.Empty(t, p.Failures)
		require.True(t, p.Done)
		require.Equal(t, []string{"orders"}, w.mirrorTopics())
		require.True(t, w.mirrorExists())
	})
}

func TestInterruptedChecksPromoteNothing(t *testing.T) {
	for name, interrupt := range map[string]func(w *world, cancel func()){
		"the command goes away":        func(_ *world, cancel func()) { cancel() },
		"the broker stops":             func(w *world, _ func()) { w.brokers[1].Close() },
		"another broker takes over":    func(w *world, _ func()) { w.setFenced(1, true) },
		"the mirror's settings change": func(w *world, _ func()) { w.alterMirror() },
		"the mirror is deleted":        func(w *world, _ func()) { w.removeMirror() },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				duringStandstill(func() { interrupt(w, cancel) })
				p, err := w.brokers[1].Promote(ctx, wholeMirror)
				require.ErrorIs(t, err, ErrUnavailable)
				requireUnchanged(t, w, p)
			})
		})
	}
}

func TestTimeoutIsTheOnlyObstacleOfUnfinishedChecks(t *testing.T) {
	for name, arrange := range map[string]func(*world){
		"in the standstill":          func(*world) {},
		"while the source is silent": func(w *world) { w.set(func(f *facts) { f.sourceIsSilent = true }) },
		"behind a regular round": func(w *world) {
			w.set(func(f *facts) { f.sourceIsSilent = true })
			time.Sleep(roundInterval)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				arrange(w)
				req := wholeMirror
				req.Timeout = time.Second
				began := time.Now()
				p, err := w.brokers[1].Promote(t.Context(), req)
				require.NoError(t, err)
				require.Equal(t, req.Timeout, time.Since(began))
				require.Equal(t, []finding.Code{mirror.CodeChecksTimedOut}, codesOf(p.Obstacles))
				requireUnchanged(t, w, p)
			})
		})
	}
}

func TestPromotionThatHasBegunIsFinished(t *testing.T) {
	req := wholeMirror
	req.Timeout = mirror.StandstillPeriod + time.Second
	for name, interrupt := range map[string]func(cancel func()){
		"the command goes away": func(cancel func()) { cancel() },
		"its timeout passes":    func(func()) { time.Sleep(2 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				w.before(promoteTopics, func() { interrupt(cancel) })
				p, err := w.brokers[1].Promote(ctx, req)
				require.NoError(t, err)
				requireWholeMirrorPromoted(t, w, p)
			})
		})
	}
}

func TestPromotionAsksASilentControllerTwice(t *testing.T) {
	unknown, refused := request.ErrOutcomeUnknown, request.Refuse(request.ErrUnknownTopicID, "The topic is gone.")
	for name, c := range map[string]struct {
		answers []error
		wantErr error
		want    []string
	}{
		"the second attempt works": {
			[]error{unknown}, nil, []string{promoteTopics, promoteTopics, skipSchemaIDs, deleteMirror},
		},
		"both attempts fail":     {[]error{unknown, unknown}, unknown, []string{promoteTopics, promoteTopics}},
		"a refusal is an answer": {[]error{refused}, refused, []string{promoteTopics}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.fail(promoteTopics, c.answers...)
				p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
				require.ErrorIs(t, err, c.wantErr)
				require.Equal(t, c.wantErr == nil, p.Done)
				require.Equal(t, c.want, w.changes())
			})
		})
	}
}

func TestFailuresAfterThePromotionAreReported(t *testing.T) {
	for want, change := range map[finding.Code]func(*facts){
		"records-came-late":         func(f *facts) { f.sourceEnds["orders"]++ },
		"source-end-is-unknown":     func(f *facts) { f.sourceIsSilent = true },
		"partitions-take-no-writes": func(f *facts) { f.readOnlyBroker = 2 },
	} {
		t.Run(string(want), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.before(promoteTopics, func() { w.set(change) })
				p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				require.True(t, p.Done)
				require.Equal(t, []finding.Code{want}, slices.Compact(codesOf(p.Failures)))
				require.False(t, w.mirrorExists())
			})
		})
	}
}

func TestPromotionWaitsForASlowLeader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const takesWritesAfter = mirror.StandstillPeriod + stepTimeout/2
		w.set(func(f *facts) { f.readOnlyBroker = 2 })
		time.AfterFunc(takesWritesAfter, func() { w.set(func(f *facts) { f.readOnlyBroker = 0 }) })
		began := time.Now()
		p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
		require.NoError(t, err)
		require.GreaterOrEqual(t, time.Since(began), takesWritesAfter)
		requireWholeMirrorPromoted(t, w, p)
	})
}

func TestSecondPromotionDeletesAMirrorThatWasLeft(t *testing.T) {
	for _, step := range []string{skipSchemaIDs, deleteMirror} {
		t.Run(step, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.fail(step, request.ErrOutcomeUnknown)
				p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				require.True(t, p.Done)
				require.Equal(t, []finding.Code{"mirror-is-not-deleted"}, codesOf(p.Failures))
				require.True(t, w.mirrorExists())

				p, err = w.brokers[1].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				requireWholeMirrorPromoted(t, w, p)
			})
		})
	}
}

func TestFailoverNeedsNeitherSourceNorMirrorCoordinator(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.sourceIsSilent = true })
		w.net.Cut("b1", "b2")
		p, err := w.brokers[2].FailOver(t.Context(), PromotionRequest{
			Mirror:  oldMirror.Name,
			Topics:  []string{"payments"},
			Execute: true,
		})
		require.NoError(t, err)
		require.True(t, p.Done)
		require.Empty(t, p.Failures)
		require.Contains(t, codesOf(p.Notes), finding.Code("mirror-coordinator-is-silent"))
		require.Equal(t, []string{promoteTopics}, w.changes())
		require.Equal(t, []string{"orders"}, w.mirrorTopics())
	})
}

func TestFailoverLeavesNoTopicReadOnly(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w.before(deleteMirror, func() {
			w.addTopic("new", 2, oldMirror.Name) // as a last round might
			cancel()
		})
		p, err := w.brokers[1].FailOver(ctx, wholeMirror)
		require.NoError(t, err)
		requireWholeMirrorPromoted(t, w, p)
		require.Equal(t, []string{skipSchemaIDs, deleteMirror, promoteTopics}, w.changes())
	})
}

func TestFailedFailoverCanBeRepeated(t *testing.T) {
	for step, attempts := range map[string]int{skipSchemaIDs: 1, deleteMirror: 1, promoteTopics: 2} {
		t.Run(step, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.fail(step, slices.Repeat([]error{errInjected}, attempts)...)
				p, err := w.brokers[1].FailOver(t.Context(), wholeMirror)
				require.ErrorIs(t, err, ErrUnavailable)
				require.False(t, p.Done)
				require.Equal(t, []string{"orders", "payments"}, w.mirrorTopics())

				p, err = w.brokers[1].FailOver(t.Context(), wholeMirror)
				require.NoError(t, err)
				requireWholeMirrorPromoted(t, w, p)
			})
		})
	}
}

func TestAnUnansweredSurveyDoesNotHoldUpAPromotion(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.set(func(f *facts) { f.hangsOnBrokerConfigs = true })
		began := time.Now()
		p, err := w.brokers[1].Promote(t.Context(), wholeMirror)
		require.NoError(t, err)
		requireWholeMirrorPromoted(t, w, p)
		require.Equal(t, mirror.StandstillPeriod, time.Since(began))
		require.Contains(t, codesOf(p.Notes), finding.Code("inventory-is-old"))
	})
}

func TestGroupsThatMayBeHiddenStopOnlyAPromotion(t *testing.T) {
	for want, operations := range map[finding.Code]int32{
		mirror.CodeGroupsHidden:       0,
		"source-does-not-tell-rights": operationsNotTold,
	} {
		t.Run(string(want), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.set(func(f *facts) { f.clusterOperations = operations })
				statuses, _ := w.brokers[2].Status(t.Context(), oldMirror.Name, "")
				require.Contains(t, codesOf(statuses[0].Notes), want)
				p, err := w.brokers[2].Promote(t.Context(), wholeMirror)
				require.NoError(t, err)
				require.Equal(t, []finding.Code{want}, codesOf(p.Obstacles))
				requireUnchanged(t, w, p)

				p, err = w.brokers[2].FailOver(t.Context(), PromotionRequest{
					Mirror:  oldMirror.Name,
					Topics:  []string{"payments"},
					Execute: true,
				})
				require.NoError(t, err)
				require.True(t, p.Done)
				require.Contains(t, codesOf(p.Notes), want)

				req := wholeMirror
				req.AllowHiddenGroups = true
				p, err = w.brokers[2].Promote(t.Context(), req)
				require.NoError(t, err)
				requireWholeMirrorPromoted(t, w, p)
				require.Contains(t, codesOf(p.Notes), want)
			})
		})
	}
}
