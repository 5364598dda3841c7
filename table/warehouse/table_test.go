package warehouse

import (
	"fmt"
	"path"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/table/rules"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

// table/rules T3 to T5.
func TestOfTwoWritersOnlyOneCommits(t *testing.T) {
	first := newTable(t)
	second := first.reopen()
	require.ErrorIs(t, second.Create(t.Context(), origin), ErrConflict)
	first.must(first.addRow())
	require.ErrorIs(t, second.addRow(), ErrConflict)
	second.must(nil)
	second.must(second.addRow())
	require.EqualValues(t, 2, second.offset())
	require.EqualValues(t, 2, second.summary().Rows)
}

// table/rules T1. Each call to the store fails in turn, before or after its effect.
func TestRowsAndPositionAreOneCommit(t *testing.T) {
	hiddenCommits := 0
	for _, after := range []bool{false, true} {
		store := faultstore.New(mem.New(), 1)
		w := openTable(t, Warehouse{Store: store})
		w.must(w.addRow())
		for call := 0; ; call++ {
			before := w.offset()
			injected := store.Add(faultstore.Rule{From: call, Count: 1, Class: objstore.ErrUnavailable, AfterEffect: after})
			err := w.addRow()
			hit := injected() > 0
			store.Clear()
			w.must(nil)
			require.Equal(t, hit, err != nil, "call %d", call)
			require.Equal(t, w.offset(), w.summary().Rows, "call %d", call)
			if !hit {
				require.Equal(t, before+1, w.offset())
				break
			}
			hiddenCommits += int(w.offset() - before)
		}
	}
	require.Equal(t, 1, hiddenCommits, "only the last write commits")
}

// table/rules T2. The writer has committed the offsets 1 and 2, with one row each.
func TestThePositionAfterAnotherEngineHasCommitted(t *testing.T) {
	for name, c := range map[string]struct {
		parent            int    // the writer's commit on which the engine builds
		rows              string // in the engine's snapshot; "" for a plain rollback
		expire, noHistory bool
		want              int64
		gap               bool
	}{
		"rollback":                             {parent: 1, want: 1},
		"rewrite":                              {parent: 2, rows: "2", want: 2},
		"rollback and rewrite":                 {parent: 1, rows: "1", want: 1},
		"rollback in an earlier metadata file": {parent: 1, rows: "1", expire: true, want: 1},
		"no history, the same rows":            {parent: 2, rows: "2", expire: true, noHistory: true, want: 2},
		"no history, other rows":               {parent: 1, rows: "1", expire: true, noHistory: true, want: 2, gap: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTable(t)
			var own []int64
			for _, rows := range []string{"1", "2"} {
				w.must(w.addRow())
				own = append(own, w.meta.CurrentSnapshot().SnapshotID)
				require.Equal(t, rows, summaryOf(w.meta.CurrentSnapshot())["total-records"])
			}
			head := *w.meta.SnapshotByID(own[c.parent-1])
			if c.rows != "" {
				head = w.addEnginesSnapshot(head, c.rows)
			}
			w.edit(table.NewSetSnapshotRefUpdate(table.MainBranch, head.SnapshotID, table.BranchRef, 0, 0, 0))
			if c.expire {
				w.edit(table.NewRemoveSnapshotsUpdate(own, false))
			}
			versions := w.keys(".metadata.json")
			if c.noHistory {
				require.NoError(t, w.files.Delete(t.Context(), versions[:len(versions)-1]...))
			}
			var gaps rules.Gaps
			for _, tbl := range []*Table{w.Table, w.warehouse.Table("events")} { // a running writer and a new one
				err := tbl.Load(t.Context())
				if c.gap {
					require.ErrorAs(t, err, &gaps)
					require.Equal(t, rules.Gaps{{Cause: rules.RolledBack, Snapshot: 7, Offsets: []int64{2}}}, gaps)
				} else {
					require.NoError(t, err)
				}
				require.Equal(t, []int64{c.want}, tbl.Position().Offsets)
			}
			if c.gap { // table/rules T7
				w.must(w.Append(t.Context(), nil, w.Position(), gaps))
				require.EqualValues(t, gaps, w.reopen().Gaps())
			}
		})
	}
}

// addEnginesSnapshot adds another engine's rewrite of parent, as the table's third snapshot, with the id 7.
func (w writer) addEnginesSnapshot(parent table.Snapshot, rows string) table.Snapshot {
	rewrite := parent
	rewrite.SnapshotID = 7
	rewrite.ParentSnapshotID = &parent.SnapshotID
	rewrite.SequenceNumber = 3
	rewrite.TimestampMs = w.meta.LastUpdatedMillis()
	rewrite.Summary = &table.Summary{Operation: table.OpReplace, Properties: iceberg.Properties{"total-records": rows}}
	w.edit(table.NewAddSnapshotUpdate(&rewrite))
	return rewrite
}

// Only the earlier metadata files show that the table was rolled back to offset 1.
func TestAFaultOfTheCredentialsIsNoGap(t *testing.T) {
	store := faultstore.New(mem.New(), 1)
	w := openTable(t, Warehouse{Store: store})
	w.must(w.addRow())
	first := *w.meta.CurrentSnapshot()
	w.must(w.addRow())
	rewrite := w.addEnginesSnapshot(first, "1")
	w.edit(table.NewSetSnapshotRefUpdate(table.MainBranch, rewrite.SnapshotID, table.BranchRef, 0, 0, 0))
	w.edit(table.NewRemoveSnapshotsUpdate([]int64{first.SnapshotID, w.meta.CurrentSnapshot().SnapshotID}, false))
	loadWithEarlierFilesFailing := func(class error) error {
		defer store.Clear()
		// The first read is that of the newest file.
		store.Add(
			faultstore.Rule{Verb: objstore.VerbGet, Key: tableRoot + "metadata/*.metadata.json", From: 1, Class: class},
		)
		return w.warehouse.Table("events").Load(t.Context())
	}

	for _, class := range []error{objstore.ErrNoCredentials, objstore.ErrBadCredentials, objstore.ErrEncryptionKey} {
		require.ErrorIs(t, loadWithEarlierFilesFailing(class), class)
	}
	require.ErrorAs(t, loadWithEarlierFilesFailing(objstore.ErrAccess), new(rules.Gaps), "a policy hides the files")
	require.EqualValues(t, 1, w.reopen().offset())
}

func TestATableThatIsNotTheWritersStopsIt(t *testing.T) {
	for name, update := range map[string]table.Update{
		"another topic": setProperty(topicNameProperty, "other"),
		"no position":   table.NewRemovePropertiesUpdate([]string{positionKey}),
		"bad position":  setProperty(positionKey, "{}"),
		"moved":         table.NewSetLocationUpdate("mem:///elsewhere"),
		"later format":  table.NewUpgradeFormatVersionUpdate(3),
	} {
		w := newTable(t)
		w.edit(update)
		assert.True(t, stops(w.Load(t.Context())), name)
	}
}

func TestAWriterNoticesThatItsTableWasReplaced(t *testing.T) {
	w := newTable(t)
	require.NoError(t, w.files.Delete(t.Context(), w.keys("")...))
	require.ErrorIs(t, w.Load(t.Context()), ErrReplaced)
	require.NoError(t, w.reopen().SetPlainSchema(t.Context(), "{}"))
	require.ErrorIs(t, w.Load(t.Context()), ErrReplaced)
}

// table/rules T5.
func TestTheHighestVersionCountsAndTheHintFollows(t *testing.T) {
	const hintName, versions = "metadata/version-hint.text", 2 * rules.MetadataVersionsKept
	w := newTable(t)
	read := func(name string) string {
		text, err := objstore.ReadAll(t.Context(), w.files, tableRoot+name, 1<<20)
		require.NoError(t, err)
		return string(text)
	}
	for n := 2; n <= versions; n++ {
		w.put(fmt.Sprintf("metadata/v%d.metadata.json", n), read("metadata/v1.metadata.json"))
	}
	for _, c := range []struct {
		Warehouse
		hint, kept int
	}{
		{Warehouse{ReadOnly: true}, 1, versions},
		{Warehouse{NoMaintenance: true}, versions, versions},
		{Warehouse{}, versions, rules.MetadataVersionsKept},
	} {
		c.Store = w.files.Store
		require.Equal(t, fmt.Sprintf("v%d.metadata.json", versions),
			path.Base(openTable(t, c.Warehouse).summary().MetadataURL))
		require.Equal(t, fmt.Sprint(c.hint), read(hintName))
		require.Len(t, w.keys(".metadata.json"), c.kept)
	}
}
