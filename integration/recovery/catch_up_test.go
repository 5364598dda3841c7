package recovery

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
	"strandline/server/serve"
	"strandline/tiering/manifest"
)

const (
	// In a catchUp, the outage begins at the first of these offsets, and the uploads after it stop at the second.
	outageOffset, stuckOffset = 5, 15
	// A copy of the disks from the first of these offsets is shorter than the store, and one from the second is longer.
	shortCopyOffset, longCopyOffset = 10, 20

	keysMayBeMissing = "may be missing or have older values"
)

// catchUp is a cluster whose topic "t" was compacted during an outage, and whose store has only half of that backlog.
type catchUp struct {
	*site
	store map[string]string
	// unstick lets the store take all segments again.
	unstick func()
}

// startCatchUp calls inOutage once the log has reached the offset at, unless that is 0.
func startCatchUp(t *testing.T, brokers, at int, inOutage func(*catchUp)) *catchUp {
	server := distant.Start(t)
	proxy := kit.StartProxy(t, strings.TrimPrefix(server.URL, "http://"))
	outage := make(chan struct{})
	endOutage := sync.OnceFunc(func() { close(outage) })
	proxy.Set(func(r *http.Request) kit.Fault {
		switch base, isSegment := manifest.SegmentBase(r.URL.Path); {
		case !isSegment || r.Method != http.MethodPut:
		case base >= stuckOffset:
			return kit.Fault{Status: http.StatusForbidden, Code: "AccessDenied"}
		case base >= outageOffset:
			<-outage
		}
		return kit.Fault{}
	})
	c := &catchUp{store: server.Properties(), unstick: func() { proxy.Set(nil) }}
	t.Cleanup(endOutage)
	c.store["remote.store.endpoint"] = "http://" + proxy.Addr
	c.site = startSite(t, brokers, c.store)
	c.createWhole("t")
	c.writeFive(0)
	c.flush("t")
	c.awaitClaimRecords()
	for offset := outageOffset; offset < 30; offset += 5 {
		if offset == at {
			inOutage(c)
		}
		c.writeFive(offset)
	}
	kit.Eventually(t, kit.ClusterTimeout, "the backlog is compacted", func() bool {
		return !slices.ContainsFunc(c.records("t")["t-0"], func(record string) bool {
			var offset int
			var key string
			_, _ = fmt.Sscan(record, &offset, &key)
			return offset < longCopyOffset && strings.HasPrefix(key, "hot")
		})
	})
	endOutage()
	kit.Eventually(t, kit.ClusterTimeout, "half of the backlog is uploaded", func() bool {
		return c.tier("t").Partitions[0].RemoteEndOffset >= stuckOffset
	})
	return c
}

// writeFive replaces three keys and adds two, each in a segment of its own.
func (c *catchUp) writeFive(offset int) {
	client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for _, key := range []string{"hot0", "hot1", "hot2", fmt.Sprint("a", offset), fmt.Sprint("b", offset)} {
		record := &kgo.Record{Topic: "t", Key: []byte(key), Value: fmt.Appendf(nil, "%01200d", offset)}
		require.NoError(c.t, client.ProduceSync(c.t.Context(), record).FirstErr())
	}
}

// requireKept checks that the restored topic has a table, and that the store gets it too.
func (c *catchUp) requireKept(want map[string]string) {
	require.Equal(c.t, want, c.latest("t"))
	c.flush("t")
	c.KillAll()
	next := startSite(c.t, 1, c.store)
	next.recover("--execute")
	require.Equal(c.t, want, next.latest("t"))
}

func TestALossDuringACatchUpIsNamed(t *testing.T) {
	t.Parallel()
	c := startCatchUp(t, 1, 0, nil)
	c.KillAll()
	c.unstick()
	next := startSite(t, 1, c.store)
	require.Contains(t, fmt.Sprint(next.recover().Lost), keysMayBeMissing)
	next.refused("--accept-loss", "tier", "recover", "--execute")
	next.recover("--execute", "--accept-loss")
	require.Contains(t, next.latest("t"), "b10")
}

func TestReadersOfTheStoreWaitForACatchUp(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	var follower *site
	c := startCatchUp(t, 1, outageOffset, func(source *catchUp) {
		follower = startSite(t, 1, attachedTo(source.store))
		follower.attach("--execute")
	})
	kit.Eventually(t, kit.ClusterTimeout, "the follower says why it waits", func() bool {
		return strings.Contains(follower.tier("t").Partitions[0].Attachment.Waiting, "once its uploads have caught up")
	})
	require.Less(t, follower.offsetRange("t", 0)[1], int64(shortCopyOffset))
	frozen := startSite(t, 1, attachedTo(c.store))
	out, stderr, _ := frozen.try("tier", "attach", "--as-of", now(t), "--execute")
	require.Contains(t, out+stderr, keysMayBeMissing)
	require.Contains(t, stderr, "--accept-loss serves them without those values")

	c.unstick()
	c.flush("t")
	follower.awaitRange("t", 0, 0, 30)
	require.Equal(t, c.latest("t"), follower.latest("t"))
	require.Empty(t, frozen.attach("--as-of", now(t)).Lost)
}

func TestDisksFromAnOutageKeepTheirKeys(t *testing.T) {
	forEachSize(t, func(t *testing.T, brokers int) {
		for _, at := range []int{shortCopyOffset, longCopyOffset} {
			t.Run(fmt.Sprint("offset ", at), func(t *testing.T) {
				t.Parallel()
				if at == longCopyOffset {
					kit.OnlyLong(t)
				}
				var restore func()
				var want map[string]string
				c := startCatchUp(t, brokers, at, func(s *catchUp) { want, restore = s.latest("t"), s.snapshotDisks() })
				restore()
				c.unstick()
				c.Start()
				c.awaitCheck("strandline tier recover --execute")
				c.AwaitInSync("t")
				plan := c.recover("--execute", "--accept-loss")
				c.run("tier", "resume")
				c.requireKept(want)
				require.Contains(t, fmt.Sprint(plan.Lost, plan.Warnings), "the restored logs stay")
			})
		}
	})
}

func TestLogsFromAnOutageKeepTheirKeysBesideLaterMetadata(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	for _, at := range []int{shortCopyOffset, longCopyOffset} {
		t.Run(fmt.Sprint("offset ", at), func(t *testing.T) {
			t.Parallel()
			var restoreLogs func()
			var want map[string]string
			c := startCatchUp(t, 1, at, func(s *catchUp) {
				want = s.latest("t")
				s.Node(1).Freeze()
				restoreLogs = saveFolder(t, s.Node(1).Dir+"/logs")
				s.Node(1).Signal(syscall.SIGCONT)
			})
			c.KillAll()
			restoreLogs()
			c.unstick()
			if at == shortCopyOffset {
				refusesToStart(t, c.Node(1), serve.ExitDirectory, "its uploads had not caught up")
				require.NoError(t, os.Remove(c.Node(1).Dir+"/metadata/remote-claim.json"))
			}
			c.Start()
			if at == shortCopyOffset {
				c.awaitCheck(restoredText)
				c.recover("--execute")
				c.run("tier", "resume")
			}
			c.requireKept(want)
		})
	}
}
