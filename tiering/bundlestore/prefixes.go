package bundlestore

import (
	"context"
	"iter"
	"time"

	"strandline/tiering/objstore"
)

// A large cluster spreads its bundles over several prefixes, by the first digit of the year. FORMAT.md gives the
// reasons.
const (
	// onePrefixBrokersMax brokers send at most 2,208 GETs a second, at four bundles a second each.
	onePrefixBrokersMax = 24
	prefixDigits        = "23456789"
)

func (s *Store) spreads() bool { return s.cfg.Brokers() > onePrefixBrokersMax }

// withPrefix returns a Unix minute whose year begins with prefixDigits[n], wrapping around. An n of 0 thus
// gives back the writer's clock. A year before 2000 stays as it is.
func withPrefix(minute int64, n uint64) int64 {
	t := time.Unix(minute*60, 0).UTC()
	if t.Year() < 2000 {
		return minute
	}
	digit := int(prefixDigits[n%uint64(len(prefixDigits))] - '0')
	return t.AddDate(1000*(digit-t.Year()/1000), 0, 0).Unix() / 60
}

// listFrom lists the bundles of all prefixes from a Unix minute on, or all objects under root for minute 0.
// One listing finds them all, because the further prefixes sort last. But it cannot skip their emptied
// minutes, so a cluster that uses them lists each on its own.
func (s *Store) listFrom(ctx context.Context, root string, minute int64) iter.Seq2[objstore.Info, error] {
	from := formatMinute(minute)
	switch {
	case minute == 0:
		return s.cfg.Store.List(ctx, root, "")
	case !s.spreads() || from[0] != prefixDigits[0]:
		return s.cfg.Store.List(ctx, root, root+from)
	}
	return func(yield func(objstore.Info, error) bool) {
		for _, digit := range prefixDigits {
			prefix := root + string(digit)
			for info, err := range s.cfg.Store.List(ctx, prefix, prefix+from[1:]) {
				if !yield(info, err) || err != nil {
					return
				}
			}
		}
	}
}
