package mirror

import (
	"slices"

	"strandline/metadata/request"
)

// Covers returns a function that reports whether an archive has looked for a topic before. If the archive lacks such a
// topic, it has promised all of its records (M6). coverage is nil before the archive's first listing.
func Covers(coverage *request.MirrorCoverage) func(topic string) bool {
	if coverage == nil {
		return func(string) bool { return false }
	}
	selection, err := NewSelection(coverage.Topics, coverage.Exclude, "")
	return func(topic string) bool {
		_, waits := slices.BinarySearch(coverage.Waiting, topic)
		return err == nil && selection.Topic(topic) && !waits
	}
}

// NextCoverage returns the coverage after a listing with m's patterns. uncopied has the sorted names of the selected
// topics that are still not created here.
func NextCoverage(before *request.MirrorCoverage, m request.Mirror, uncopied []string) *request.MirrorCoverage {
	next := &request.MirrorCoverage{Topics: m.Topics, Exclude: m.Exclude}
	covered := Covers(before)
	for _, topic := range uncopied {
		if !covered(topic) {
			next.Waiting = append(next.Waiting, topic)
		}
	}
	return next
}
