package overview

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/server/console/visit"
)

// logDirsTimeout bounds DescribeLogDirs to a broker that has just answered a status request.
const logDirsTimeout = 2 * time.Second

// brokerDisks are one broker's log directories.
type brokerDisks struct {
	Dirs []logDir
	Err  error
}

// logDir is a log directory, with the size of its file system.
type logDir struct {
	Path        string
	Free, Total int64
	Offline     bool
}

func (d logDir) Used() float64 { return 1 - float64(d.Free)/float64(max(d.Total, 1)) }

// describeDisks reads the log directories of all reachable brokers concurrently.
func describeDisks(r *http.Request, nodes []report.Node) map[cluster.BrokerID]brokerDisks {
	var mu sync.Mutex
	var asking sync.WaitGroup
	all := map[cluster.BrokerID]brokerDisks{}
	for _, n := range nodes {
		if !n.Answers || n.State == report.Fenced || n.State == report.Starting || !slices.Contains(n.Roles, "broker") {
			continue
		}
		asking.Go(func() {
			var d brokerDisks
			c := visit.Client(r)
			c.Timeout = logDirsTimeout
			d.Err = c.WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) (err error) {
				d.Dirs, err = describeLogDirs(ctx, conn.Broker(int(n.ID)))
				return err
			})
			mu.Lock()
			defer mu.Unlock()
			all[n.ID] = d
		})
	}
	asking.Wait()
	return all
}

func describeLogDirs(ctx context.Context, broker kmsg.Requestor) (dirs []logDir, _ error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would list every replica
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	for _, d := range resp.Dirs {
		dirs = append(dirs, logDir{Path: d.Dir, Free: d.UsableBytes, Total: d.TotalBytes, Offline: d.ErrorCode != 0})
	}
	return dirs, kerr.ErrorForCode(resp.ErrorCode)
}
