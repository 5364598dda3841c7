package verify

import (
	"context"
	"errors"
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/backup"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// metadataObjectBytesMax limits the size of a manifest or backup object that is read. Valid objects are smaller.
const metadataObjectBytesMax = 256 << 20

// keyIndexWarningsMax is how many objects with a damaged key index a report names.
const keyIndexWarningsMax = 20

// unmarkRemedy is the remedy for MarksDeletion.
const unmarkRemedy = "run `strandline tier recover --execute`, which removes the mark"

var (
	errWrongSize   = errors.New("the size differs")
	errOtherObject = errors.New("it is intact, but not the object that the catalog describes")
)

// problemOf classifies a read error. It returns "" if the error, such as an outage, is not the object's fault (Y2).
func problemOf(err error) Problem {
	switch {
	case objstore.IsCredentialsFault(err):
		return ""
	case errors.Is(err, objstore.ErrNotFound):
		return Missing
	case errors.Is(err, errWrongSize):
		return WrongSize
	case errors.Is(err, segmentobject.ErrCorrupt), errors.Is(err, manifest.ErrCorrupt), errors.Is(err, errOtherObject),
		errors.Is(err, objstore.ErrTooLarge):
		return Damaged
	case errors.Is(err, objstore.ErrArchived), errors.Is(err, objstore.ErrAccess),
		errors.Is(err, segmentobject.ErrVersion), errors.Is(err, manifest.ErrVersion):
		return Unreadable
	}
	return ""
}

// confirmedProblemOf is problemOf, but blames a denial on the object only if the store still serves a listing. A store
// may refuse revoked keys as it does one forbidden object, and its answer to a HEAD request gives no reason at all.
func (ve *verification) confirmedProblemOf(ctx context.Context, failure error) Problem {
	problem := problemOf(failure)
	if problem != "" && errors.Is(failure, objstore.ErrAccess) {
		for _, err := range ve.Store.List(ctx, location.OwnerPrefix(ve.Store.Location()), "") {
			if err != nil {
				return ""
			}
		}
	}
	return problem
}

func (ve *verification) checkSegment(
	ctx context.Context, store objstore.Store, tp cluster.TopicPartition, s catalog.Segment,
) ([]Finding, error) {
	failure := readSegment(ctx, store, s)
	if errors.Is(failure, segmentobject.ErrKeyIndexDamaged) {
		// As a bad object it would count as lost records, and hold up flushes and erasures.
		ve.update(func(p *Progress) {
			if len(p.Warnings) < keyIndexWarningsMax {
				p.Warnings = append(p.Warnings, fmt.Sprintf(
					"%q has all its records, but %v, so some searches for a key read it whole", s.Key, failure))
			}
		})
		return nil, nil
	}
	if failure == nil {
		return nil, nil
	}
	if err := ve.CatchUp(ctx); err != nil { // only a segment that is still live counts as bad (Y1)
		return nil, fmt.Errorf("no controller confirms the catalog: %w", err)
	}
	now, found, err := ve.Catalog.Find(tp, s.ID)
	if _, exists := ve.Image().TopicByID(tp.Topic); err != nil || !exists || !found || now.State != catalog.Live {
		return nil, err
	}
	problem, detail := ve.confirmedProblemOf(ctx, failure), fmt.Sprintf("offsets %d to %d", s.Base, s.End-1)
	if problem == "" {
		return nil, failure
	}
	if corrupt, ok := errors.AsType[*segmentobject.CorruptError](failure); ok {
		detail += fmt.Sprintf("; at byte %d: %v", corrupt.Position, corrupt.Cause)
	} else if problem != Missing {
		detail += "; " + failure.Error()
	}
	f := ve.finding(s.Key, problem, detail)
	f.of, f.segment = tp, s.ID
	return []Finding{f}, nil
}

func readSegment(ctx context.Context, store objstore.Store, s catalog.Segment) error {
	info, err := store.Head(ctx, s.Key)
	if err != nil {
		return err
	}
	if info.Bytes != s.Object.ObjectBytes {
		return fmt.Errorf("%w: the store has %d bytes, the catalog %d", errWrongSize, info.Bytes, s.Object.ObjectBytes)
	}
	x, err := segmentobject.Verify(ctx, store, s.Key, info.Bytes)
	if x != nil && (x.Footer().Segment != s.ID || x.Summary().CRC32C != s.Object.CRC32C) {
		return errOtherObject
	}
	return err
}

// checkMetadataObject verifies a manifest, a run (an object with part of a manifest's entries) or a backup object. A
// missing object is not reported, because a newer object may have replaced it. The keys in listed are known to exist.
func (ve *verification) checkMetadataObject(
	ctx context.Context, store objstore.Store, key string, listed map[string]int64,
) ([]Finding, error) {
	var m *manifest.Manifest
	data, err := objstore.ReadAll(ctx, store, key, metadataObjectBytesMax)
	_, kind, _ := ve.layout.ParseKey(key)
	switch name, _ := backup.ParseKey(ve.layout, key); {
	case errors.Is(err, objstore.ErrRange):
		err = &manifest.CorruptError{Key: key, Reason: "the object is empty"}
	case err != nil:
	case kind == manifest.ManifestObject:
		m, err = manifest.Decode(key, data)
	case kind == manifest.RunObject:
		_, err = manifest.DecodeRun(key, data)
	case name.Series == backup.SnapshotSeries:
		_, err = backup.Decode[backup.Snapshot](key, data)
	default:
		_, err = backup.Decode[backup.Offsets](key, data)
	}
	switch problem := ve.confirmedProblemOf(ctx, err); {
	case err == nil && m != nil && m.Deleted:
		return ve.checkDeletionMark(ctx, key, m.Partition)
	case err == nil && m != nil:
		return ve.checkManifestRuns(ctx, key, m, listed)
	case problem == Missing:
		return nil, nil
	case problem != "":
		return []Finding{ve.finding(key, problem, err.Error())}, nil
	}
	return nil, err
}

// checkDeletionMark reports a manifest that marks a topic as deleted although it exists (sweep W15).
func (ve *verification) checkDeletionMark(
	ctx context.Context, key string, tp cluster.TopicPartition,
) ([]Finding, error) {
	if _, exists := ve.Image().TopicByID(tp.Topic); !exists {
		return nil, nil
	}
	if err := ve.CatchUp(ctx); err != nil { // the topic may just have been deleted (Y1)
		return nil, fmt.Errorf("no controller confirms the catalog: %w", err)
	}
	// A recovery removes the mark before the topic gets leaders. An attached topic may outlive its source's.
	if t, exists := ve.Image().TopicByID(tp.Topic); !exists || t.Hold == cluster.HoldOffline || t.IsAttached() {
		return nil, nil
	}
	stored, err := manifest.Writer{Store: ve.Store, Layout: ve.layout}.List(ctx, tp)
	if len(stored) == 0 || stored[len(stored)-1].Key != key {
		return nil, err
	}
	return []Finding{ve.finding(key, MarksDeletion, "the topic exists, but gets no later manifest; "+unmarkRemedy)}, nil
}

// checkManifestRuns reports the run objects that manifest m refers to but that are missing from the store. It reports
// nothing unless m is the partition's latest manifest.
func (ve *verification) checkManifestRuns(
	ctx context.Context, key string, m *manifest.Manifest, listed map[string]int64,
) (bad []Finding, _ error) {
	for _, ref := range m.Runs {
		runKey := ve.layout.Relocate(ref.Key)
		if _, exists := listed[runKey]; exists {
			continue
		}
		if _, err := ve.Store.Head(ctx, runKey); errors.Is(err, objstore.ErrNotFound) {
			bad = append(bad, ve.finding(runKey, Missing, "the latest manifest names it"+flushAdvice))
		} else if err != nil {
			return nil, err
		}
	}
	if len(bad) == 0 {
		return nil, nil
	}
	stored, err := manifest.Writer{Store: ve.Store, Layout: ve.layout}.List(ctx, m.Partition)
	if _, exists := ve.Image().TopicByID(m.Partition.Topic); !exists || len(stored) == 0 ||
		stored[len(stored)-1].Key != key {
		return nil, err
	}
	return bad, err
}
