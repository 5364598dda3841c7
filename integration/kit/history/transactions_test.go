package history

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func step(kind Kind, txn int32) Event { return Event{Kind: kind, Txn: txn, Group: "g"} }

func elsewhere(e Event) Event {
	e.Partition = "other"
	return e
}

// Steps of transaction 1.
var (
	asked, committed, aborted = step(TxnCommitSent, 1), step(TxnCommitted, 1), step(TxnAborted, 1)
	offsetSent, offsetAcked   = step(OffsetSent, 1), step(OffsetAcked, 1)
)

func TestEachRuleOfTransactionsCanFail(t *testing.T) {
	written, shown, skipped := span(Acked, 0, "t"), span(ReadCommitted, 0, "t"), span(ReadCommitted, 0, ".")
	for rule, cases := range map[Rule]map[string][]Event{
		Atomic: {
			"aborted":                {aborted, shown},
			"aborted after a commit": {asked, aborted, shown},
			"abandoned":              {shown},
			"open":                   {shown, asked, committed},
			"committed":              {written, asked, committed, skipped},
			"half of an unknown one": {written, asked, skipped, elsewhere(span(ReadCommitted, 0, "u"))},
			"two answers":            {asked, shown, skipped},
			"only its offset":        {written, offsetSent, asked, step(OffsetRead, 1), skipped},
		},
		PendingHidden: {
			"open":    {offsetSent, step(OffsetRead, 1), asked, committed},
			"aborted": {offsetSent, aborted, step(StableOffsetRead, 1)},
		},
		OffsetsFollow: {
			"committed":        {offsetAcked, asked, committed, step(StableOffsetRead, 0)},
			"only its records": {offsetAcked, asked, shown, step(StableOffsetRead, 0)},
			"pending":          {offsetAcked, step(StableOffsetRead, 0), asked, committed},
		},
		StableRises: {
			"in an epoch":   {mark(Stable, 1, 5), mark(Stable, 1, 4)},
			"across epochs": {mark(Stable, 1, 5), mark(LatestStable, 2, 4)},
		},
		StaysFenced:       {"a write": {{Kind: FencedWrite}}},
		NothingHangs:      {"after healing": {{Kind: Hanging}}},
		CommitRises:       {"an offset": {offsetSent, asked, step(OffsetRead, 1), step(OffsetRead, 0)}},
		NothingInvented:   {"an offset": {asked, step(OffsetRead, 1)}},
		NoGap:             {"a plain record": {span(Acked, 0, "a"), skipped}, "before a marker": {span(Read, 0, "a.+")}},
		ReplicasIdentical: {"another marker": {span(Final, 0, "t+"), span(Replica, 0, "t-")}},
		StaysDeleted:      {"behind an aborted value": {span(Acked, 0, "kKv"), span(Final, 0, "k.v")}},
		NothingLost: {
			"a marker":                 {span(Read, 0, "t+"), span(Final, 0, "t")},
			"to an aborted value":      {span(Acked, 0, "kv"), aborted, span(Final, 0, ".v-")},
			"a committed key's latest": {span(Acked, 0, "v"), asked, committed, span(Final, 0, ".+")},
		},
	} {
		for name, events := range cases {
			require.Equal(t, []Rule{rule}, rulesBrokenBy(events), name)
		}
	}
}

func TestLegalTransactionsPass(t *testing.T) {
	for name, events := range map[string][]Event{
		"unknown, all": {span(Read, 0, "tu+"), asked, span(ReadCommitted, 0, "tu.")},
		"unknown, nothing": {
			span(Read, 0, "tau-"), offsetAcked, asked, span(ReadCommitted, 0, ".a.."), step(StableOffsetRead, 0),
		},
		"a marker is under way": {
			offsetSent, offsetAcked, asked, committed, step(OffsetRead, 0), step(StableOffsetRead, 1),
		},
		"an abort is compacted": {span(Read, 0, "kvV-m"), aborted, span(Final, 0, "k...m"), span(Replica, 0, "k..-m")},
		"a commit is compacted": {
			span(Read, 0, "kv+"), asked, committed, span(Final, 0, ".v+"), span(ReadCommitted, 0, ".v."),
		},
		"a new leader's fetch": {mark(Stable, 1, 5), mark(Stable, 2, 4)},
	} {
		require.Empty(t, rulesBrokenBy(events), name)
	}
}
