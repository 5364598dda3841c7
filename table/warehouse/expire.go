package warehouse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/apache/iceberg-go/table"

	"strandline/table/rules"
)

// Expire removes old snapshots, tags and branches from the table. It uses a separate commit, so that a
// failure does not delay new records. It deletes their files only in a latest-value table (table/rules U6). Other
// tables keep them until deleteOrphans runs.
func (t *Table) Expire(ctx context.Context, now time.Time) error {
	e, err := t.planExpiry(now)
	if e.updates == nil {
		return err
	}
	// A snapshot that cannot be read must expire all the same. The sweep then finds its files.
	files, listErr := t.filesToDeleteWith(ctx, e.snapshotIDs)
	err = t.commit(ctx, e.updates, e.requirements...)
	if loadErr := t.Load(ctx); loadErr != nil || len(files) == 0 {
		return cmp.Or(loadErr, err, listErr)
	}
	// The loaded table decides, because the commit may have taken effect despite an error.
	return cmp.Or(t.deleteUnreferenced(ctx, files), err, listErr)
}

// ExpiryDue reports whether Expire has work in the table as it was loaded. It makes no request.
func (t *Table) ExpiryDue(now time.Time) bool {
	e, _ := t.planExpiry(now) // Expire reports the error after each commit
	return e.updates != nil
}

// expiry is the commit that removes what has expired.
type expiry struct {
	snapshotIDs  []int64
	updates      []table.Update
	requirements []table.Requirement
}

func (t *Table) planExpiry(now time.Time) (expiry, error) {
	if !t.gcEnabled() {
		return expiry{}, nil
	}
	keep, err := t.snapshotRetention()
	if err != nil {
		return expiry{}, err
	}
	var updates []table.Update
	var requirements []table.Requirement
	var refs []rules.Ref
	for name, stored := range t.meta.Refs() {
		ref := rules.Ref{
			Name: name,
			Tag:  stored.SnapshotRefType == table.TagRef,
			Head: stored.SnapshotID,
			Keep: rules.Keep{
				Snapshots: cmp.Or(int64(orZero(stored.MinSnapshotsToKeep)), keep.Snapshots),
				AgeMs:     cmp.Or(orZero(stored.MaxSnapshotAgeMs), keep.AgeMs),
				RefAgeMs:  cmp.Or(orZero(stored.MaxRefAgeMs), keep.RefAgeMs),
			},
		}
		refs = append(refs, ref)
		if name != table.MainBranch {
			requirements = append(requirements, table.AssertRefSnapshotID(name, &ref.Head))
		}
	}
	ids, names := rules.Expire(t.mode, t.snapshots(), refs, keep, now)
	for _, name := range names {
		updates = append(updates, table.NewRemoveSnapshotRefUpdate(name))
	}
	// Java catalogs up to Iceberg 1.8.1 refuse an update with several ids.
	for _, id := range ids {
		updates = append(updates, table.NewRemoveSnapshotsUpdate([]int64{id}, false))
	}
	return expiry{ids, updates, requirements}, nil
}

// filesToDeleteWith returns the keys of the files that may go as soon as the snapshots have expired.
func (t *Table) filesToDeleteWith(ctx context.Context, snapshotIDs []int64) (keys map[string]bool, _ error) {
	if !t.mode.KeepsLatest() {
		return nil, nil // no files
	}
	expiring := slices.DeleteFunc(slices.Clone(t.meta.Snapshots()), func(s table.Snapshot) bool {
		return !slices.Contains(snapshotIDs, s.SnapshotID)
	})
	keys = map[string]bool{}
	return keys, t.eachFile(ctx, expiring, func(url string) error {
		if key, inside := t.keyInside(url); inside {
			keys[key] = true
		}
		return nil
	})
}

func (t *Table) snapshotRetention() (keep rules.Keep, _ error) {
	for key, into := range map[string]*int64{
		table.MinSnapshotsToKeepKey: &keep.Snapshots,
		table.MaxSnapshotAgeMsKey:   &keep.AgeMs,
		table.MaxRefAgeMsKey:        &keep.RefAgeMs,
	} {
		if text, set := t.meta.Properties()[key]; set {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 {
				return keep, fmt.Errorf("the table's property %s is %q; set it to a whole number, or remove it", key, text)
			}
			*into = max(n, 1)
		}
	}
	return keep, nil
}

// snapshots returns the table's snapshots, the newest first.
func (t *Table) snapshots() (snapshots []rules.Snapshot) {
	all := t.meta.Snapshots()
	slices.SortFunc(all, func(a, b table.Snapshot) int { return cmp.Compare(b.SequenceNumber, a.SequenceNumber) })
	for _, s := range all {
		bytes := 300 + len(s.ManifestList) // 300 estimates the snapshot's other fields and its entry in the snapshot log
		for key, value := range orZero(s.Summary).Properties {
			bytes += len(key) + len(value) + 8
		}
		snapshots = append(snapshots, rules.Snapshot{
			ID:     s.SnapshotID,
			Parent: orZero(s.ParentSnapshotID),
			Time:   time.UnixMilli(s.TimestampMs),
			Bytes:  bytes,
		})
	}
	return snapshots
}
