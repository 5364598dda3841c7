package sim

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

var (
	_ chaos.BucketCluster = (*Cluster)(nil)

	bundlePrefix = manifest.BundlePrefix(storeLink{}.Location())
)

// BundleUse implements chaos.BucketCluster.
func (c *Cluster) BundleUse() (bundled, referenced float64) {
	for _, m := range c.machines {
		bundled += c.Metric(m.id, "strandline_bucket_bundled_bytes_total")
		referenced += c.Metric(m.id, "strandline_replication_referenced_bytes_total")
	}
	return bundled, referenced
}

// troubleBundles applies a fault that spares the tier's objects.
func (p *process) troubleBundles(kind chaos.Kind) {
	rule := faultstore.Rule{Verb: objstore.VerbGet, Key: bundlePrefix + "*"}
	switch kind {
	case chaos.PutsFail:
		rule.Verb, rule.Class, rule.AfterEffect = objstore.VerbPut, objstore.ErrUnavailable, p.cluster.rng.IntN(2) == 0
	case chaos.GetsFail:
		rule.Class = objstore.ErrUnavailable
	case chaos.GetsDamaged:
		rule.Flip = true
	default:
		p.losesBundles.Store(true)
		_ = p.cluster.store.Delete(context.Background(), p.cluster.bundles()...) // the store in memory does not fail
		return
	}
	p.storeFaults.Add(rule)
}

// putBundle takes a random time, so that PUTs end out of order.
func (s storeLink) putBundle(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	time.Sleep(rand.N(8 * storeLatency))
	if err := s.travel(ctx, objstore.VerbPut); err != nil {
		return objstore.Info{}, err
	}
	if s.process.losesBundles.Load() { // some readers are in time
		time.AfterFunc(rand.N(3*storeLatency), func() { _ = s.shared.Delete(context.Background(), key) })
	}
	return s.shared.Put(ctx, key, body, o)
}

func isBundle(key string) bool { return strings.HasPrefix(key, bundlePrefix) }

func (c *Cluster) bundles() (keys []string) {
	for info, err := range c.store.List(context.Background(), bundlePrefix, "") {
		if err == nil {
			keys = append(keys, info.Key)
		}
	}
	return keys
}

// AuditBundles waits until an idle cluster has deleted all bundles.
func (c *Cluster) AuditBundles() {
	for began := time.Now(); len(c.bundles()) > 0; time.Sleep(time.Second) {
		if time.Since(began) > chaos.BundleRetention+c.plan.RecoveryTimeout {
			c.history.Addf(history.StoreDiffers, "%d bundles outlive their retention, such as %s",
				len(c.bundles()), c.bundles()[0])
			return
		}
	}
}
