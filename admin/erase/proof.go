package erase

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"
	"unicode/utf8"

	"strandline/internal/cluster"
	"strandline/tiering/erasure"
)

// Each flush makes small objects. So a wait flushes again after half of its length so far, within these bounds.
const flushIntervalMin, flushIntervalMax = 2 * time.Second, 10 * time.Minute

// prover waits until no old bytes remain below each partition's floor and log start (erasure E2).
type prover struct {
	*session
	below []cluster.Offset
	// began and flushed say when the present wait began, and when it last flushed.
	began, flushed time.Time
	// gap says what the last flush has left out, as the end of a sentence.
	gap string
}

func (s *session) prove(ctx context.Context) error {
	plan, err := s.plan(ctx, nil)
	if err != nil {
		return err
	}
	p := &prover{session: s}
	for _, part := range plan {
		p.below = append(p.below, max(part.Floor, part.LogStart))
	}
	// No old object is deleted before a manifest names the new one.
	if err := s.await(ctx, func() (look, error) {
		_, err := s.flush(ctx, s.request.Topic)
		return look{patient: true}, err
	}); err != nil {
		return err
	}
	// The brokers come first. A broker that still has the records could write them into the journal after the listing.
	if err := p.awaitBrokers(ctx); err != nil {
		return err
	}
	areas := []erasure.Page{{Area: erasure.Journal}, {Area: erasure.Bundles}}
	for i := range plan {
		areas = append(areas, erasure.Page{Area: erasure.Segments, Partition: int32(i)})
	}
	for _, area := range areas {
		if err := p.awaitArea(ctx, area); err != nil {
			return err
		}
	}
	return nil
}

// flushIfDue flushes some topics, or all.
func (p *prover) flushIfDue(ctx context.Context, topics ...string) error {
	interval := min(max(time.Since(p.began)/2, flushIntervalMin), flushIntervalMax)
	if time.Since(p.flushed) < interval {
		return nil
	}
	flushed, err := p.flush(ctx, topics...)
	if err != nil {
		return err
	}
	p.flushed, p.gap = time.Now(), ""
	for _, gap := range flushed.NotCovered {
		// A flush of all topics also names the topics that are never uploaded. The journal leaves those out.
		if gap.Partition >= 0 || len(topics) > 0 {
			p.gap = fmt.Sprintf("; a flush leaves out topic %s: %s", gap.Topic, gap.Reason)
		}
	}
	return nil
}

// awaitBrokers waits until all brokers say at once that they have no old bytes.
func (p *prover) awaitBrokers(ctx context.Context) error {
	if slices.Max(p.below) == 0 {
		return nil // no record has ever left this topic
	}
	p.began, p.flushed = time.Now(), time.Now() // prove has just flushed
	fewest := math.MaxInt
	return p.await(ctx, func() (look, error) {
		l := look{patient: true}
		copies, err := ask[[]erasure.Copy](ctx, p.session, cluster.NoBroker, erasure.BrokersPath,
			erasure.Request{Below: p.below})
		if err != nil || len(copies) == 0 {
			return l, err
		}
		l.progressed, fewest = len(copies) < fewest, min(fewest, len(copies))
		// A broker that needs an operator is named before those that only need time.
		named := copies[max(0, slices.IndexFunc(copies, func(c erasure.Copy) bool { return c.Unseen }))]
		l.waitsFor = fmt.Sprintf("broker %d %s", named.Broker, named.Why)
		// A follower's segments can end elsewhere than the leader's, so their last records may not be uploaded yet.
		if slices.ContainsFunc(copies, func(c erasure.Copy) bool { return len(c.Segments) > 0 }) {
			err = p.flushIfDue(ctx, p.request.Topic)
			l.waitsFor += p.gap
		}
		return l, err
	})
}

// awaitArea lists an area of the store once, and waits until the objects that it has found there are gone. Later objects
// do not count, because no broker has the records any more. Each look at the store takes one page.
func (p *prover) awaitArea(ctx context.Context, page erasure.Page) error {
	var keys []string
	if err := p.await(ctx, func() (look, error) {
		for l := (look{patient: true}); ; l.progressed = true {
			listing, err := p.list(ctx, page)
			if err != nil {
				return l, err
			}
			for _, o := range listing.Leftovers {
				keys = append(keys, o.Key)
			}
			if listing.Through == "" {
				return l, nil
			}
			page.After = listing.Through
		}
	}); err != nil {
		return err
	}
	p.began, p.flushed, p.gap = time.Now(), time.Time{}, ""
	return p.await(ctx, func() (look, error) {
		l := look{patient: true}
		if page.Area == erasure.Journal && len(keys) > 0 { // an object stays until segments have all topics' records in it
			if err := p.flushIfDue(ctx); err != nil {
				return l, err
			}
		}
		for len(keys) > 0 && l.waitsFor == "" {
			page.After = keyBefore(keys[0])
			listing, err := p.list(ctx, page)
			if err != nil {
				return l, err
			}
			before := len(keys)
			var first erasure.Leftover
			if keys, first = dropDeleted(keys, listing); first.Key != "" {
				l.waitsFor = fmt.Sprintf("the store has %s: %s%s", first.Key, first.Why, p.gap)
			}
			l.progressed = l.progressed || len(keys) < before
		}
		return l, nil
	})
}

func (p *prover) list(ctx context.Context, page erasure.Page) (erasure.Listing, error) {
	r := erasure.Request{Below: p.below, Page: page}
	listing, err := ask[erasure.Listing](ctx, p.session, cluster.NoBroker, erasure.StorePath, r)
	return listing, storeError("listing the store", err)
}

// keyBefore returns a string that sorts just before a key, so that a page after it begins with that key.
func keyBefore(key string) string {
	_, size := utf8.DecodeLastRuneInString(key)
	return key[:len(key)-size]
}

// dropDeleted removes the sorted keys that a listing covers and does not have. It also returns the first of the keys'
// objects that the listing still has.
func dropDeleted(keys []string, listing erasure.Listing) (left []string, first erasure.Leftover) {
	covered := len(keys)
	if listing.Through != "" {
		covered = sort.Search(len(keys), func(i int) bool { return keys[i] > listing.Through })
	}
	for _, o := range listing.Leftovers {
		if _, awaited := slices.BinarySearch(keys, o.Key); awaited {
			first = cmp.Or(first, o)
			left = append(left, o.Key)
		}
	}
	return append(left, keys[covered:]...), first
}
