package rules

import (
	"cmp"
	"slices"
	"time"
)

const (
	// TargetFileBytes and OrphanFileMinAge are those of a History table. See the methods of Mode.
	TargetFileBytes  = 128 << 20
	OrphanFileMinAge = 3 * 24 * time.Hour
	// UncommittedFileMaxAge is how long files may wait for their commit. It is below every mode's
	// OrphanFileMinAge.
	UncommittedFileMaxAge = 24 * time.Hour
	// MetadataVersionsKept is how many metadata files a table keeps.
	MetadataVersionsKept = 50

	targetManifestBytes = 2 << 20
	smallFilesMax       = 8   // more files (of a day) or manifests than this below half their target size are merged
	finishedDayFilesMax = 4   // a past day with more files than this is merged, if that is cheap
	mergeInputsMax      = 500 // limit on the input files of one merge

	snapshotsKept    = 100
	snapshotsMin     = 10
	snapshotAgeKept  = time.Hour
	snapshotAgeMax   = 5 * 24 * time.Hour
	snapshotBytesMax = 512 << 10

	latestTargetFileBytes  = 32 << 20
	latestOrphanFileMinAge = UncommittedFileMaxAge + time.Hour
	latestSnapshotsMax     = 12

	dayMillis = 24 * 60 * 60 * 1000
)

// Day counts the days since 1970 in UTC.
type Day int32

func DayOf(unixMillis int64) Day {
	if unixMillis < 0 {
		unixMillis -= dayMillis - 1
	}
	return Day(unixMillis / dayMillis)
}

func (d Day) Start() time.Time { return time.UnixMilli(int64(d) * dayMillis).UTC() }

func (d Day) String() string { return d.Start().Format(time.DateOnly) }

// Expired reports whether all of the day is older than the retention. 0 keeps every day.
func (d Day) Expired(now time.Time, retention time.Duration) bool {
	return retention > 0 && !(d + 1).Start().After(now.Add(-retention))
}

// File is a data file or a manifest.
type File struct {
	Path  string
	Bytes int64
}

// ChooseDayFilesToMerge returns the data files of a day that should now be merged into one file, if any.
func ChooseDayFilesToMerge(files []File, day Day, now time.Time) []File {
	return chooseMerge(files, TargetFileBytes, day < DayOf(now.UnixMilli()) && len(files) > finishedDayFilesMax)
}

// ChooseLatestFilesToMerge returns the data files of a latest-value table that should now be merged into one, if any.
func ChooseLatestFilesToMerge(files []File) []File {
	return chooseMerge(files, latestTargetFileBytes, false)
}

// ChooseManifestsToMerge chooses the manifests that the next commit merges into its new manifest.
func ChooseManifestsToMerge(manifests []File) []File {
	return chooseMerge(manifests, targetManifestBytes, false)
}

// chooseMerge selects files to merge, smallest first, as long as each is at most twice the total size of those already
// selected. Each row is therefore rewritten only a few times, however many commits follow.
func chooseMerge(files []File, targetBytes int64, evenIfFewFiles bool) []File {
	small := slices.DeleteFunc(slices.Clone(files), func(f File) bool { return f.Bytes >= targetBytes/2 })
	crowded := len(small) > smallFilesMax
	if len(small) < 2 || (!crowded && !evenIfFewFiles) {
		return nil
	}
	slices.SortFunc(small, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Path, b.Path))
	})
	n, sum := 1, small[0].Bytes
	for ; n < min(len(small), mergeInputsMax) && sum+small[n].Bytes <= targetBytes; n++ {
		if small[n].Bytes > 2*sum && (n > 1 || !crowded) {
			break
		}
		sum += small[n].Bytes
	}
	if n < 2 {
		return nil
	}
	return small[:n]
}

// Snapshot holds what Expire needs to know about an Iceberg snapshot.
type Snapshot struct {
	ID, Parent int64
	Time       time.Time
	Bytes      int // the snapshot's size in the table's metadata
}

// Keep holds Iceberg's min-snapshots-to-keep, max-snapshot-age-ms and max-ref-age-ms. 0 is not set.
type Keep struct{ Snapshots, AgeMs, RefAgeMs int64 }

// Ref is an Iceberg branch or tag. Its retention settings default to the table's.
type Ref struct {
	Name string
	Tag  bool
	Head int64
	Keep
}

// Expire returns the snapshots and refs to remove. snapshots must be sorted newest first.
//
// If a maximum age is configured, Expire follows Iceberg's specification. Otherwise it keeps all snapshots of branches
// other than main. Of the rest, it keeps the newest 100 and those of the last hour, up to 512 KiB of metadata. It
// removes a snapshot that was superseded five days ago, so that an idle table also frees its files.
//
// Each snapshot of a latest-value table may be a whole copy. It keeps only those that were current in the last hour,
// and at most twelve.
func Expire(
	mode Mode, snapshots []Snapshot, refs []Ref, table Keep, now time.Time,
) (snapshotIDs []int64, refNames []string) {
	refs = slices.Clone(refs) // copied, because the loop moves each Head down its branch
	depths := make([]int64, len(refs))
	bytes, replaced := 0, now
	for i, s := range snapshots {
		bytes += s.Bytes
		idle, ageMs := now.Sub(replaced), now.Sub(s.Time).Milliseconds()
		usual := (i < snapshotsKept || idle < snapshotAgeKept) && (i < snapshotsMin || bytes <= snapshotBytesMax) &&
			idle <= snapshotAgeMax
		if mode.KeepsLatest() {
			usual = usual && i < latestSnapshotsMax && idle < snapshotAgeKept
		}
		young := func(k Keep, unset bool) bool { return (k.AgeMs == 0 && unset) || (k.AgeMs > 0 && ageMs <= k.AgeMs) }
		var kept, inBranch bool
		for j, ref := range refs {
			switch main := ref.Name == "main"; {
			case ref.Head != s.ID:
			case !main && depths[j] == 0 && ref.RefAgeMs > 0 && ageMs > ref.RefAgeMs:
				refNames = append(refNames, ref.Name)
			case ref.Tag:
				kept = true
			default:
				kept = kept || depths[j] < max(ref.Snapshots, 1) || young(ref.Keep, usual || !main)
				inBranch = true
				refs[j].Head = s.Parent
				depths[j] = depths[j] + 1
			}
		}
		if !kept && (inBranch || !young(table, usual)) {
			snapshotIDs = append(snapshotIDs, s.ID)
		}
		replaced = s.Time
	}
	return snapshotIDs, refNames
}
