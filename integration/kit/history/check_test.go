package history

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// contents are the records of the cases, by letter. K is the tombstone of k and l.
var contents = map[rune]Content{
	'a': {ID: ID{1, 1}},
	'b': {ID: ID{1, 2}},
	'c': {ID: ID{1, 3}},
	'x': {ID: ID{2, 1}},
	'k': {ID: ID{3, 1}, Key: "k"},
	'l': {ID: ID{3, 2}, Key: "k"},
	'K': {ID: ID{3, 3}, Key: "k", Tombstone: true},
	'm': {ID: ID{3, 4}, Key: "m"},
	'n': {ID: ID{3, 5}, Key: "n"},
	'o': {ID: ID{3, 6}, Key: "m"},
	'M': {ID: ID{3, 7}, Key: "m", Tombstone: true},
	'?': {ID: ID{1, 1}, Sum: 1},
	// Transaction 1 and its markers.
	't': {ID: ID{4, 1}, Txn: 1},
	'u': {ID: ID{4, 2}, Txn: 1},
	'+': {Marker: "commit"},
	'-': {Marker: "abort"},
	'v': {ID: ID{4, 3}, Txn: 1, Key: "k"},
	'V': {ID: ID{4, 4}, Txn: 1, Key: "k", Tombstone: true},
}

// span is an event with a letter for each offset. A dot is an offset without a record.
func span(kind Kind, from int64, letters string) Event {
	e := Event{Kind: kind, Offset: from, End: from + int64(len(letters))}
	for i, letter := range letters {
		if letter != '.' {
			e.Records = append(e.Records, Record{Offset: from + int64(i), Content: contents[letter]})
		}
	}
	return e
}

func mark(kind Kind, epoch int32, offset int64) Event {
	return Event{Kind: kind, Epoch: epoch, Offset: offset}
}

func tierEnd(epoch int32, end int64) Event { return Event{Kind: TierEnd, Epoch: epoch, End: end} }

func published(epoch int32, from, to int64) Event {
	return Event{Kind: Published, Epoch: epoch, Offset: from, End: to}
}

func table(retention time.Duration) Event { return Event{Kind: Table, Retention: retention} }

// deletion writes m and its tombstone to a table, and waits for the retention to pass.
func deletion(first Kind) []Event {
	return []Event{table(2 * time.Second), {Kind: first}, span(Sent, 0, "M"), span(Acked, 0, "mM"), {Kind: Note}}
}

func rulesBrokenBy(events []Event) (rules []Rule) {
	settings := 1 + slices.IndexFunc(events, func(e Event) bool { return e.Kind == TierOnly })
	events = slices.Concat(events[:settings], []Event{span(Sent, 0, "abcxklKmntuvV")}, events[settings:])
	for i := range events {
		events[i].At = time.Unix(int64(i), 0)
		if events[i].Asked.IsZero() {
			events[i].Asked = events[i].At
		}
	}
	for _, v := range Check(events) {
		rules = append(rules, v.Rule)
	}
	return rules
}

func TestOnlyAResentRecordMayBeDoubled(t *testing.T) {
	require.Empty(t, rulesBrokenBy([]Event{span(Resent, 0, "a"), span(Acked, 1, "ba"), span(Final, 0, "aba")}))
	require.Contains(t, rulesBrokenBy([]Event{span(Resent, 0, "a"), span(Final, 0, "abb")}), NoDuplicate)
	require.Contains(
		t,
		rulesBrokenBy([]Event{span(Resent, 0, "a"), span(Acked, 0, "a"), span(Final, 0, "")}),
		NothingLost,
	)
}

func TestEachRuleCanFail(t *testing.T) {
	otherEpoch := span(Replica, 0, "a")
	otherEpoch.Records[0].Epoch = 1
	stored := func(sum uint32) Event {
		e := span(Replica, 0, "a")
		e.Batches = map[int64]uint32{0: sum}
		return e
	}
	for rule, cases := range map[Rule]map[string][]Event{
		NothingLost: {
			"a conclusion":     {span(Concluded, 0, "a"), span(Final, 0, "b")},
			"the tail":         {span(Acked, 0, "ab"), span(Final, 0, "a")},
			"an uploaded key":  {{Kind: Unprotected}, {Kind: TierOnly}, span(Published, 0, "km"), span(Final, 0, ".m")},
			"the head":         {span(Acked, 0, "ab"), span(Final, 1, "b")},
			"a record read":    {span(Read, 0, "ax"), span(Final, 0, "a")},
			"a key's last one": {span(Acked, 0, "klm"), span(Final, 0, "k.m")},
		},
		OneContent: {
			"two acks":  {span(Acked, 0, "a"), span(Acked, 0, "x")},
			"two reads": {span(Read, 0, "ab"), span(Read, 1, "x")},
		},
		NothingInvented: {"another value": {span(Read, 0, "?")}, "a bad batch": {{Kind: Corrupt}}},
		ProducerOrder: {
			"acks=all": {span(Acked, 1, "a"), span(Acked, 0, "b")},
			"acks=1":   {span(AckedByLeader, 0, "ab"), span(Final, 0, "ba")},
		},
		ConnectionOrder: {"without an acknowledgement": {span(Pipelined, 0, "abc"), span(Final, 0, "ca")}},
		NoDuplicate:     {"a retry": {span(Acked, 1, "a"), span(Final, 0, "aa")}},
		OneLeader:       {"named and acting": {{Kind: Leader, Node: 1}, {Kind: Latest, Node: 2}}},
		ReplicasIdentical: {
			"shorter":          {span(Final, 0, "ab"), span(Replica, 0, "a")},
			"diverged":         {span(Final, 0, "abc"), span(Replica, 0, "axc")},
			"another epoch":    {span(Final, 0, "a"), otherEpoch},
			"other bytes":      {span(Final, 0, "a"), stored(1), stored(2)},
			"a key of its own": {span(Final, 0, "..m"), span(Replica, 0, ".km")},
			"a key sent once":  {{Kind: Unprotected}, span(Final, 0, "mk"), span(Replica, 0, ".k")},
			"a lost successor": {{Kind: Unprotected}, span(Final, 0, "km"), span(Replica, 0, ".m")},
			"unclean too":      {{Kind: Unprotected}, span(Final, 0, "a"), span(Replica, 0, "x")},
		},
		WatermarkRises: {
			"in an epoch":   {mark(Watermark, 1, 5), mark(Watermark, 1, 4)},
			"across epochs": {mark(Watermark, 1, 5), mark(Latest, 2, 4)},
			"at the end":    {mark(Latest, 1, 2), span(Final, 0, "a")},
		},
		CommitRises: {
			"after a commit": {mark(Committed, 0, 2), mark(CommitRead, 0, -1)},
			"after a read":   {mark(CommitRead, 0, 2), mark(CommitRead, 0, 1)},
			"late twice": {
				mark(CommitUnanswered, 0, 1), mark(CommitRead, 0, 1), mark(Committed, 0, 2), mark(CommitRead, 0, 1),
			},
		},
		NoGap: {
			"in a read":           {span(Read, 0, "a.c")},
			"in a compacted read": {span(Read, 0, ".m"), span(Final, 0, "km")},
			"between the tiers":   {tierEnd(0, 1), span(Final, 0, "abc"), span(Replica, 2, "c")},
			"in the tier":         {published(0, 0, 2), published(0, 3, 4)},
			"an overlap":          {published(0, 0, 2), published(0, 1, 4)},
		},
		CurrentPublishes: {"a deposed leader": {tierEnd(2, 0), published(1, 0, 2)}},
		StaysDeleted: {
			"a scanned key":    {span(Acked, 0, "kKm"), span(Scanned, 0, "k.m")},
			"the log start":    {mark(Deleted, 0, 1), span(Final, 0, "ab")},
			"a key":            {span(Acked, 0, "kKm"), span(Final, 0, "k.m")},
			"a follower's key": {span(Acked, 0, "kKm"), span(Final, 0, "..m"), span(Replica, 0, "k.m")},
		},
		StaysInRange: {
			"a deposed leader": {span(Acked, 0, "ab"), mark(OutOfRange, 0, 1)},
			"at the log start": {span(Acked, 0, "ab"), mark(DeleteSent, 0, 1), mark(OutOfRange, 0, 1)},
		},
		RidesOut: {"an outage": {{Kind: Outage}}},
		LatestValue: {
			"an older value":  {span(Acked, 0, "klm"), span(Scanned, 0, "k.m")},
			"from the middle": {span(Acked, 0, "klm"), span(Scanned, 1, "..")},
			"before its successor": {
				table(0), span(Acked, 0, "mn"), span(Read, 0, ".n"), span(Sent, 0, "o"), span(Acked, 0, "mno"),
			},
		},
		TombstonesStay: {
			"too young":            {table(time.Hour), span(Acked, 0, "klKm"), span(Read, 0, "...m")},
			"a value just served":  slices.Concat(deletion(TierOnly), []Event{span(Read, 0, "m"), span(Read, 1, ".")}),
			"a value that is back": slices.Concat(deletion(TierOnly), []Event{span(Read, 1, "."), span(Read, 0, "m")}),
		},
		CurrentSwaps: {
			"a deposed leader": {{Kind: TierEnd, Epoch: 2, Generation: 4}, {Kind: Swapped, Epoch: 1, Generation: 5}},
		},
		EpochsKept:    {"too early": {span(Read, 0, "km"), {Kind: EpochEnd, End: 1}}},
		Atomic:        {"a marker goes first": {table(0), span(Read, 0, "v+m"), span(Final, 0, "v.m")}},
		Erased:        {"an old value": {{Kind: NotErased}}},
		StoreMatches:  {"an orphan": {{Kind: StoreDiffers}}},
		MirrorExact:   {"miscopied": {{Kind: Miscopied}}},
		MovesDoNoHarm: {"harmed": {{Kind: Harmed}}},
		Liveness:      {"stuck": {{Kind: Stuck}}},
	} {
		for name, events := range cases {
			require.Equal(t, []Rule{rule}, rulesBrokenBy(events), name)
		}
	}
}

func TestLegalHistoriesPass(t *testing.T) {
	for name, events := range map[string][]Event{
		"a purge in time": slices.Concat(deletion(TierOnly), []Event{span(Read, 0, ".."), span(Scanned, 0, "..")}),
		"a local purge":   slices.Concat(deletion(Note), []Event{span(Read, 0, "m"), span(Read, 1, ".")}),
		"a whole log": slices.Concat(deletion(TierOnly), []Event{
			{Kind: WholeLogs}, span(Read, 0, "m"), span(Read, 1, "."),
		}),
		"a missed switch": slices.Concat(deletion(TierOnly), []Event{
			{Kind: Unaware}, span(Read, 0, "m"), span(Read, 1, "."),
		}),
		"an earlier swap":       {{Kind: TierEnd, Epoch: 2, Generation: 5}, {Kind: Swapped, Epoch: 1, Generation: 5}},
		"an import":             {published(0, 0, 2), {Kind: Imported, End: 5}, published(0, 5, 6)},
		"acks=1 is lost":        {span(AckedByLeader, 0, "x"), span(Final, 0, "a")},
		"a retry is recognised": {span(Acked, 0, "ab"), span(Acked, 0, "ab"), span(Final, 0, "ab")},
		"a late request":        {span(AckedByLeader, 0, "b"), span(Final, 0, "ba")},
		"deleted records": {
			span(Acked, 0, "ab"), mark(DeleteSent, 0, 1), span(Final, 1, "b"), span(Replica, 0, "ab"),
		},
		"a partial deletion":    {mark(DeleteSent, 0, 1), span(Final, 0, "ab"), span(Replica, 1, "b")},
		"a lost successor":      {{Kind: Unprotected}, span(Final, 0, ".m"), span(Replica, 0, "km")},
		"compaction":            {span(Acked, 0, "klKm"), span(Final, 0, "...m"), span(Replica, 0, ".lKm")},
		"above the watermark":   {span(Final, 0, "a"), span(Replica, 0, "ax")},
		"a trimmed replica":     {tierEnd(2, 2), published(1, 0, 2), span(Final, 0, "abc"), span(Replica, 2, "c")},
		"a new leader's fetch":  {mark(Watermark, 1, 5), mark(Watermark, 2, 4)},
		"a deposed leader":      {mark(Latest, 2, 5), mark(Latest, 1, 4)},
		"concurrent watermarks": {mark(Latest, 0, 5), {Kind: Latest, Offset: 4, Asked: time.Unix(0, 0)}},
		"out of range": {
			span(Acked, 0, "ab"), mark(DeleteSent, 0, 1), mark(OutOfRange, 0, 0), mark(OutOfRange, 0, 3),
		},
		"a late commit":          {mark(CommitUnanswered, 0, 1), mark(Committed, 0, 2), mark(CommitRead, 0, 1)},
		"an unclean leader wins": {{Kind: Unprotected}, span(Read, 0, "ab"), span(Final, 0, "x")},
	} {
		require.Empty(t, rulesBrokenBy(events), name)
	}
}
