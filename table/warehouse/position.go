package warehouse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
	"strandline/tiering/objstore"
)

// positionProperty is the JSON of the table property strandline.position: the topic offsets, id and row count of this
// writer's last snapshot. Earlier releases stored only the offsets.
type positionProperty struct {
	rules.Position
	Snapshot int64  `json:"snapshot_id"`
	Rows     string `json:"rows"`
}

// positionKeyOf returns the name of the position among a table's properties, and in its snapshots' summaries. A release
// that does not know the table's kind finds no position, and stops. storedMode is the table's modeProperty.
func positionKeyOf(storedMode string) string {
	switch storedMode {
	case string(rules.History):
		return positionKey
	case flattenedMode:
		return flattenedPositionKey
	}
	return latestPositionKey
}

func summaryOf(s *table.Snapshot) iceberg.Properties { return orZero(orZero(s).Summary).Properties }

// findPosition returns the topic offsets up to which the table has copied (table/rules T2). If the error is rules.Gaps,
// it returns the offsets of the writer's last commit.
func (t *Table) findPosition(ctx context.Context, meta table.Metadata) (rules.Position, error) {
	mode := modeOf(meta)
	key := positionKeyOf(meta.Properties()[modeProperty])
	firstKey := positionKeyOf(string(mode)) // differs in the snapshots before the first flattened event
	parse := func(text string, millis int64) (rules.Position, error) {
		p, err := rules.ParsePosition(text)
		if text == "" {
			err = fmt.Errorf("the table has no property %s, so another program made it", key)
		}
		if err != nil {
			return p, rules.Stopf("%w; rename or drop the table at %s, or use another --warehouse", err, meta.Location())
		}
		p.CompleteMs = cmp.Or(p.CompleteMs, millis)
		return p, nil
	}
	var last positionProperty
	property := meta.Properties()[key]
	_ = json.Unmarshal([]byte(property), &last) // parse reports a malformed property
	oldest := orZero(meta.CurrentSnapshot())
	next := oldest.SnapshotID
	for version, err := range t.history(ctx, meta) {
		if err != nil {
			return rules.Position{}, err
		}
		for _, oldest = range table.AncestorsOf(next, version.SnapshotByID) {
			if text := cmp.Or(summaryOf(&oldest)[key], summaryOf(&oldest)[firstKey]); text != "" {
				return parse(text, oldest.TimestampMs)
			}
			// Some engines drop a snapshot's parent id when the parent expires. Earlier metadata still has it.
			next = cmp.Or(orZero(oldest.ParentSnapshotID), oldest.SnapshotID)
			if oldest.SnapshotID == t.positionAt || next == t.positionAt {
				return t.position, nil
			}
		}
		if next == last.Snapshot {
			break
		}
	}
	position, err := parse(property, meta.LastUpdatedMillis())
	// Updates change the rows of a latest-value table, but not their number.
	sameCount := !mode.KeepsLatest() && last.Rows != "" && last.Rows == summaryOf(meta.CurrentSnapshot())["total-records"]
	sameRows := last.Snapshot == 0 || sameCount
	undone := slices.ContainsFunc(meta.Snapshots(), func(s table.Snapshot) bool {
		return s.SequenceNumber > oldest.SequenceNumber && summaryOf(&s)[key] != ""
	})
	if err == nil && (undone || (next != last.Snapshot && !sameRows)) {
		err = rules.Gaps{{Cause: rules.RolledBack, Snapshot: oldest.SnapshotID, Offsets: position.Offsets}}
	}
	return position, err
}

// history yields the metadata and then its earlier versions, which still have expired snapshots.
// It skips those that are gone or out of reach.
func (t *Table) history(ctx context.Context, meta table.Metadata) iter.Seq2[table.Metadata, error] {
	return func(yield func(table.Metadata, error) bool) {
		if !yield(meta, nil) {
			return
		}
		for _, url := range slices.Backward(t.catalog.earlierMetadataURLs(meta)) {
			if _, err := t.files.key(url); err != nil {
				continue
			}
			switch loaded, err := table.NewFromLocation(ctx, nil, url, t.files.reader, nil); {
			case isOutOfReach(err):
			case err != nil:
				yield(nil, fmt.Errorf("read %s: %w", url, err))
				return
			case !yield(loaded.Metadata(), nil):
				return
			}
		}
	}
}

// isOutOfReach reports whether a file is gone, or a policy hides it. A fault of the credentials or of the encryption
// key ends once it is mended. Skipping the file for such a fault would report a gap that the table does not have.
func isOutOfReach(err error) bool {
	if objstore.IsCredentialsFault(err) || errors.Is(err, objstore.ErrEncryptionKey) {
		return false
	}
	return errors.Is(err, objstore.ErrNotFound) || errors.Is(err, objstore.ErrAccess)
}
