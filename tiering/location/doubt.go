package location

import (
	"fmt"
	"net"
	"net/url"
	"time"

	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

const (
	// cloudDoubtPeriod is how long S3 may miss new objects after versioning is first enabled.
	cloudDoubtPeriod = 15 * time.Minute
	// loopbackDoubtPeriod is shorter, because localhost may well be another store on each machine.
	loopbackDoubtPeriod = 30 * time.Second
)

// errInDoubt is the answer while a failed proof is repeated (S9).
var errInDoubt = fmt.Errorf("%w: they name the same bucket, but one does not find what another writes. "+
	"They repeat the test, so try again", ErrSharingUnproved)

// doubtPeriod returns how long proofs must keep failing before two stores count as different.
func doubtPeriod(here, there objstore.Location) time.Duration {
	switch {
	case !here.IsBucket() || here != there:
		return 0
	case isLoopback(here.Endpoint):
		return loopbackDoubtPeriod
	}
	return cloudDoubtPeriod
}

func isLoopback(endpoint string) bool {
	host := (&url.URL{Host: endpoint}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// doubt describes a series of failed proofs. The zero value leaves no doubt about a verdict.
type doubt struct {
	since  time.Time
	period time.Duration
}

func (d doubt) lasts() bool { return time.Since(d.since) < d.period }

// recheckPause returns when differing stores are compared again. The pause grows with the age of a doubt.
func (d doubt) recheckPause() time.Duration {
	if d.period == 0 {
		return differentStoreRecheckInterval
	}
	return min(max(time.Since(d.since)/4, compareBackoffMin), differentStoreRecheckInterval)
}

// recordProof notes whether a broker has found the test object, and returns the doubt that remains.
func (c *Checker) recordProof(node cluster.BrokerID, there objstore.Location, seen bool) doubt {
	period := doubtPeriod(c.cfg.Store.Location(), there)
	c.mu.Lock()
	defer c.mu.Unlock()
	if seen || period == 0 {
		delete(c.doubts, node)
	} else if _, known := c.doubts[node]; !known {
		c.doubts[node] = doubt{since: time.Now(), period: period}
	}
	return c.doubts[node]
}
