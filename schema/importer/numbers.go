package importer

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"strandline/schema/serde"
)

// numberFor returns the number that a version has or gets in the target. after is the target's number of the subject's
// previous version, and latest the source's highest number in that subject.
//
// A source uses numbers again after a permanent deletion. The target keeps what they meant, because old records and
// old references need that. The new versions then follow the old ones in their order, so the latest is the source's.
func (w *Writer) numberFor(ctx context.Context, v sourceVersion, after, latest int) (int, error) {
	if !w.Renumber {
		return v.Version, nil
	}
	wanted := max(v.Version, after+1)
	present, err := w.numbersWithID(ctx, v.Subject, v.ID)
	if err != nil {
		return 0, err
	}
	if at, _ := slices.BinarySearch(present, wanted); at < len(present) {
		return present[at], nil
	}
	taken, err := w.Target.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), v.Subject)
	if err != nil && !serde.NotFound(err) {
		return 0, err
	}
	highest := slices.Max(append(taken, 0))
	// A version keeps its own number if that is free, unless the target's numbers have run ahead of the source's.
	if fillsGap := wanted == v.Version && highest <= latest && !slices.Contains(taken, wanted); fillsGap {
		return wanted, nil
	}
	return max(wanted, highest+1), nil
}

// referencesFor returns a version's references with the target's numbers. complete is false if the target lacks one.
// The result is the same in every round, as it must be, because references are part of an id's meaning.
func (w *Writer) referencesFor(ctx context.Context, v sourceVersion) (_ []sr.SchemaReference, complete bool, _ error) {
	references := slices.Clone(v.References)
	for i, ref := range references {
		if !w.Renumber || v.referenceIDs[i] == 0 {
			continue
		}
		present, err := w.numbersWithID(ctx, ref.Subject, v.referenceIDs[i])
		if err != nil || len(present) == 0 {
			return nil, false, err
		}
		if !slices.Contains(present, ref.Version) {
			references[i].Version = present[0]
		}
	}
	return references, true, nil
}

// numbersWithID returns, in order, the target's versions of a subject that have an id. Soft-deleted ones count.
func (w *Writer) numbersWithID(ctx context.Context, subject string, id int) (numbers []int, _ error) {
	uses, err := w.Target.SchemaVersionsByID(sr.WithParams(ctx, sr.ShowDeleted), id)
	if err != nil && !serde.NotFound(err) {
		return nil, err
	}
	for _, use := range uses {
		if use.Subject == subject {
			numbers = append(numbers, use.Version)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}
