package s3proto

import (
	"slices"
	"strings"

	"strandline/internal/finding"
	"strandline/tiering/objstore"
)

// dialect records which S3 features a store supports, as learned from its responses. Except for checksum, the zero
// value of each field describes AWS.
type dialect struct {
	// checksum is the algorithm currently used for uploads. It is never ChecksumAuto.
	checksum Checksum
	// crcIgnored is true if the store accepted an upload with a CRC32C but did not return the checksum in its response.
	crcIgnored bool
	// partsForm and deleteForm are the indexes of the checksums in use, in the results of multipartChecksumCandidates and
	// deleteChecksumCandidates.
	partsForm, deleteForm int
	// plainHead: the store refuses a HEAD that asks for the checksum.
	plainHead  bool
	conditions conditionalWriteSupport
	versioning versioning
	// versionIDs is true if the response to a read had a version id. It is used only if the bucket's versioning status
	// cannot be read. Uploads prove nothing, because Garage and R2 buckets give them ids without keeping versions.
	versionIDs bool
}

// conditionalWriteSupport is how a store treats If-None-Match. Its values are inserted into a warning message.
type conditionalWriteSupport string

const (
	conditionsWork    conditionalWriteSupport = ""
	conditionsIgnored conditionalWriteSupport = "ignores"
	conditionsRefused conditionalWriteSupport = "refuses"
)

type versioning int8

const (
	versioningOff versioning = iota
	versioningOn
	versioningSuspended
	versioningUnreadable
)

// putHeaderVariant is the choice of checksum and condition headers for a PUT.
type putHeaderVariant struct {
	checksum    Checksum
	conditional bool
}

// putHeaderVariants lists the combinations of checksum and If-None-Match headers to try for a PUT, in order. The first
// is tried again before any weaker one, so that one spurious rejection does not disable the checksum or the condition.
func (d dialect) putHeaderVariants(configured Checksum, ifAbsent bool) []putHeaderVariant {
	sums := []Checksum{d.checksum, d.checksum}
	if configured == ChecksumAuto {
		others := slices.DeleteFunc([]Checksum{ChecksumCRC32C, ChecksumMD5, ChecksumSHA256}, func(c Checksum) bool {
			return c == d.checksum
		})
		sums = append(slices.Insert(sums, 1, others...), ChecksumNone)
	}
	var forms []putHeaderVariant
	if ifAbsent && d.conditions != conditionsRefused {
		for _, sum := range sums {
			forms = append(forms, putHeaderVariant{sum, true})
		}
	}
	for _, sum := range slices.Compact(sums) {
		forms = append(forms, putHeaderVariant{sum, false})
	}
	return forms
}

// multipartChecksumCandidates lists the checksums for an upload in parts. Many stores verify the
// CRC32C of a PUT but not that of a whole object made of parts.
func (d dialect) multipartChecksumCandidates(configured Checksum) []Checksum {
	switch {
	case d.checksum != ChecksumCRC32C:
		return []Checksum{d.checksum}
	case configured == ChecksumAuto:
		return []Checksum{ChecksumCRC32C, ChecksumMD5, checksumPartCRC32C}
	}
	return []Checksum{ChecksumCRC32C, checksumPartCRC32C}
}

// deleteChecksumCandidates lists the checksums to try for DeleteObjects. S3 requires a checksum; many stores accept
// only MD5.
func deleteChecksumCandidates(configured Checksum) []Checksum {
	switch configured {
	case ChecksumAuto:
		return []Checksum{ChecksumMD5, ChecksumCRC32C}
	case ChecksumCRC32C, ChecksumSHA256:
		return []Checksum{ChecksumMD5, configured}
	}
	return []Checksum{ChecksumMD5}
}

// traits describes the store's detected capabilities and shortcomings for the operator.
func (d dialect) traits(configured Checksum, storageClass string) objstore.Traits {
	t := objstore.Traits{Checksum: string(d.checksum), Unconditional: d.conditions != conditionsWork}
	t.KeepsDeleted = d.versioning == versioningOn || (d.versioning == versioningUnreadable && d.versionIDs)
	warn := func(applies bool, code finding.Code, text string) {
		if applies {
			t.Warn(code, text)
		}
	}
	warn(d.conditions != conditionsWork, objstore.CodeUnconditional,
		"the store "+string(d.conditions)+" conditional writes (If-None-Match), "+
			"so two brokers that claim this prefix at the same moment can both succeed; "+
			"give each cluster its own prefix, and never start a copy of a broker's disks beside it")
	const markers = "each deleted segment or bundle leaves a delete marker, which slows listings; " + objstore.VersionsAdvice
	warn(t.KeepsDeleted, objstore.CodeKeepsVersions,
		"the bucket keeps versions, so deleted objects are billed until they expire, and "+markers)
	warn(d.versioning == versioningSuspended, objstore.CodeKeepsVersions,
		"the bucket's versioning is suspended, but "+markers)
	warn(configured == ChecksumAuto && (d.checksum == ChecksumNone || (d.checksum == ChecksumCRC32C && d.crcIgnored)),
		objstore.CodeNoChecksum,
		"the store verifies no checksum, so damage to an upload is found only when the object is read; "+
			"use an https:// endpoint, and set remote.store.checksum=none to accept this")
	warn(configured == ChecksumCRC32C && d.crcIgnored, objstore.CodeNoChecksum,
		"the store does not confirm the CRC32C of uploads and may not verify it; set remote.store.checksum to auto or md5")
	warn(slices.Contains([]string{"GLACIER", "DEEP_ARCHIVE"}, strings.ToUpper(storageClass)), objstore.CodeArchives,
		"remote.store.storage.class="+storageClass+
			" archives objects, and the broker cannot read them until they are restored; "+
			"choose a class with immediate reads, such as STANDARD_IA or GLACIER_IR")
	return t
}
