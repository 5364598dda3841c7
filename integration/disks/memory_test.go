package disks

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// TestABrokerLivesWithinOneGiB puts three loads in turn on one broker, which the kernel ends above its limit.
func TestABrokerLivesWithinOneGiB(t *testing.T) {
	fs, ca, secure := kit.NewDisk(t, 2048*mib).Path, kit.NewCA(t), kit.FreeAddr(t)
	set := map[string]string{
		"log.dirs":          fs + "/logs",
		"listeners":         "PLAINTEXT://127.0.0.1:0,SSL://" + secure,
		"message.max.bytes": fmt.Sprint(20 * mib),
	}
	maps.Copy(set, ca.Stores(ca.Issue("broker", "127.0.0.1")))
	b := &broker{Server: kit.New(t, t.TempDir(), set), t: t, acked: map[string]map[int]int64{}, next: map[string]int{}}
	b.LimitMemory(1024 * mib)
	b.Env("GOMEMLIMIT=")
	b.MustStart()
	b.connect()
	require.InDelta(t, 768*mib, b.Metric("go_gc_gomemlimit_bytes"), 255*mib)
	for _, topic := range []string{"waiting", "large", "probe"} {
		b.create(topic, 1, map[string]string{"remote.storage.enable": "false"})
	}
	survives := func(load string) {
		require.True(t, b.Running(), load)
		b.resumes("probe", 300_000)
		t.Logf("%s: the peak is %d MiB", load, kit.ProcessOf(t, b.Pid()).PeakResidentBytes/mib)
	}

	filler := kit.FillUp(t, fs)
	b.fill("waiting", 500_000)
	produceAtOnce(t, b.Addr, 300, 5, oneRecord("waiting", 1_000_000), kerr.NotEnoughReplicas.Code)
	require.NoError(t, os.Remove(filler))
	survives("300 producers on a full disk")

	produceAtOnce(t, b.Addr, 40, 2, oneRecord("large", 19_000_000), 0)
	survives("40 producers of 19 MB records")

	for range 5000 {
		c, err := tls.Dial("tcp", secure, ca.Client())
		require.NoError(t, err)
		resp := kit.NewRaw(t, c).Call(kit.Fetch(11, "probe", 0, 0, 1)).(*kmsg.FetchResponse)
		require.NotEmpty(t, resp.Topics[0].Partitions[0].RecordBatches)
	}
	require.GreaterOrEqual(t, b.Metric("strandline_connections"), 5000.0)
	survives("5,000 TLS connections")
	b.readBack("probe", 0, 0)
}

func oneRecord(topic string, bytes int) *kmsg.ProduceRequest {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(time.Now().UnixMilli(), nil, value(0, bytes))
	return kit.Produce(9, topic, 0, b.Build())
}

// produceAtOnce has each producer send req several times before it reads an answer. The connections stay open.
func produceAtOnce(t *testing.T, addr string, producers, requests int, req *kmsg.ProduceRequest, code int16) {
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
	workers := kit.NewWorkers(t)
	for range producers {
		c := kit.Dial(t, addr)
		require.NoError(t, c.SetWriteDeadline(time.Now().Add(5*time.Minute)))
		workers.Go(func() {
			for range requests {
				_, err := c.Write(frame)
				require.NoError(t, err)
			}
			for range requests {
				resp, err := c.Receive(req)
				require.NoError(t, err)
				require.Equal(t, code, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
			}
		})
	}
	workers.Wait()
}
