package replicas

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// roomy always reports plenty of free bytes.
type roomy struct {
	*disktest.Fault
	noInodes atomic.Bool
}

func (r *roomy) Usage(string) (disk.Usage, error) {
	u := disk.Usage{FreeBytes: 1 << 39, TotalBytes: 1 << 40, FreeInodes: 500, TotalInodes: 1000}
	if r.noInodes.Load() {
		u.FreeInodes = 0
	}
	return u, nil
}

// TestShortageThatFreeBytesDoNotShow: one ERROR names the cause, and one line
// says that it is over.
func TestShortageThatFreeBytesDoNotShow(t *testing.T) {
	for name, c := range map[string]struct {
		op     disktest.OpKind
		suffix string
		errno  error
		want   partition.DiskShortage
	}{
		"quota of bytes":      {disktest.OpWriteAt, "", syscall.EDQUOT, partition.OverQuota},
		"quota of files":      {disktest.OpCreate, "", syscall.EDQUOT, partition.OverQuota},
		"quota of one folder": {disktest.OpWriteAt, ".log", syscall.EDQUOT, partition.OverQuota},
		"inodes":              {disktest.OpCreate, "", syscall.ENOSPC, partition.NoInodes},
		"thin volume":         {disktest.OpWriteAt, "", syscall.ENOSPC, partition.NoFreeBytes},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs, ctl := &roomy{Fault: disktest.NewFault(disktest.NewCrash(1), nil)}, newController(t)
				n := startNode(t, fs, ctl, nil, "/data/logs")
				defer n.kill()
				n.activate()
				topic := ctl.create("t", 1, map[string]string{"segment.ms": "1000"})
				synctest.Wait()
				n.produce(topic, 0, 1)
				fs.noInodes.Store(c.want == partition.NoInodes)
				fs.SetInjector(func(op disktest.Op) error {
					if op.Kind == c.op && strings.HasSuffix(op.Name, c.suffix) {
						return c.errno
					}
					return nil
				})
				time.Sleep(2 * time.Second)
				for range 100 {
					synctest.Wait()
					_, err := produce(n.get(topic, 0), records(1))
					require.ErrorIs(t, err, partition.ErrDiskFull)
					ok, reasons := n.m.Space.Writable()
					require.False(t, ok)
					require.Contains(t, reasons[0], c.want.Error())
					time.Sleep(housekeepingEvery)
				}
				text := n.log.String()
				require.Equal(t, 1, strings.Count(text, "level=ERROR"), text)
				require.Contains(t, text, c.want.Error())
				require.NotContains(t, text, "level=WARN")
				require.NotContains(t, text, "has room again")

				fs.SetInjector(nil) // a count of inodes that is wrong keeps no client out
				time.Sleep(5 * time.Second)
				synctest.Wait()
				n.produce(topic, 0, 1)
				ok, _ := n.m.Space.Writable()
				require.True(t, ok)
				require.Equal(t, 1, strings.Count(n.log.String(), "has room again"))
				require.NotContains(t, strings.Join(list(t, fs, "/data/logs"), " "), "probe")
			})
		})
	}
}
