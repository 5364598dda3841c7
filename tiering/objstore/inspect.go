package objstore

import (
	"context"

	"strandline/internal/finding"
)

// Inspector is a Store whose abilities depend on the server behind it.
type Inspector interface {
	// Inspect tests whether the store honours conditional writes and whether it keeps object versions. The object at key
	// must already contain content, because a store that ignores the condition will overwrite it.
	Inspect(ctx context.Context, key string, content []byte, contentType string) error
	// Traits returns the store's capabilities, as detected so far by Inspect and by ordinary requests.
	Traits() Traits
}

// Traits lists a store's detected capabilities and shortcomings, for the operator.
type Traits struct {
	// Checksum names the algorithm that uploads carry; empty if the store has no choice.
	Checksum string
	// Unconditional says that the store ignores or refuses conditional writes.
	Unconditional bool
	// KeepsDeleted says that the store is known to keep deleted objects, as versions or by soft delete.
	KeepsDeleted bool
	// Warnings each name a shortcoming, its consequence and the remedy.
	Warnings []finding.Finding
}

// The codes of Traits.Warnings.
const (
	CodeExpires         finding.Code = "bucket-rule-deletes-objects"
	CodeKeepsVersions   finding.Code = "bucket-keeps-versions"
	CodeSoftDelete      finding.Code = "bucket-has-soft-delete"
	CodeUnconditional   finding.Code = "no-conditional-writes"
	CodeNoChecksum      finding.Code = "store-verifies-no-checksum"
	CodeArchives        finding.Code = "storage-class-archives"
	CodeDirectoryBucket finding.Code = "directory-bucket"
)

// VersionsAdvice ends each warning with CodeKeepsVersions. No driver reads a bucket's lifecycle rules, so the warning
// stays after the advice is followed.
const VersionsAdvice = "the broker cannot see whether a lifecycle rule expires old versions and delete markers; " +
	"add one unless you already have it, and then accept this with `strandline doctor --ignore " +
	string(CodeKeepsVersions) + "`"

// Warn adds a warning.
func (t *Traits) Warn(code finding.Code, text string) {
	t.Warnings = append(t.Warnings, finding.Finding{Code: code, Text: text})
}

// probeObjectBytesMax bounds the object that InspectWith reads.
const probeObjectBytesMax = 1 << 20

// InspectWith runs the driver's Inspect, if it has one, on a small JSON object
// that never changes. Using an existing object leaves nothing to clean up.
func (g *Guard) InspectWith(ctx context.Context, key string) error {
	inspector, ok := g.inner.(Inspector)
	if !ok {
		return nil
	}
	content, err := ReadAll(ctx, g, key, probeObjectBytesMax)
	if err != nil {
		return err
	}
	return g.runOnce(ctx, VerbPut, key, 0, func(ctx context.Context, _ bodyWrapper) error {
		return inspector.Inspect(ctx, key, content, "application/json")
	})
}

// Traits returns the driver's traits, if it has any.
func (g *Guard) Traits() Traits {
	if inspector, ok := g.inner.(Inspector); ok {
		return inspector.Traits()
	}
	return Traits{}
}
