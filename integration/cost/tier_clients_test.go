package cost

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

// The plain requests that the broker is compared with. A PUT has the default size of a part.
const plainStreams, plainGetBytes, plainPutBytes = 16, 8 * mib, 16 * mib

// fill writes whole segments of about size bytes together, in batches of at most 64 KB. One more
// batch seals the last segment. It returns the end offset of the sealed segments.
func (r *rig) fill(partition int32, size, segment int) (sealed int64) {
	const inFlight = 5
	records := min(64, segment/1024)
	builder := recordbatch.NewBuilder(recordbatch.Options{})
	for range records {
		builder.Add(time.Now().UnixMilli(), nil, make([]byte, 990))
	}
	batch, conn := builder.Build(), kit.Dial(r.t, r.srv.Addr)
	defer conn.Close()
	req := kit.Produce(8, coldTopic, partition, batch)
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
	batches := max(size/segment, 1)*(segment/len(batch)) + 1
	for i := range batches + inFlight {
		if i >= inFlight {
			resp, err := conn.Receive(req)
			require.NoError(r.t, err)
			produced(r.t, resp)
		}
		if i < batches {
			_, err := conn.Write(frame)
			require.NoError(r.t, err)
		}
	}
	return int64((batches - 1) * records)
}

// fetcher is a consumer that reuses one buffer and decodes no records, so that it costs little.
type fetcher struct {
	t      testing.TB
	conn   *kit.Raw
	buffer []byte
}

func (r *rig) fetcher() *fetcher { return &fetcher{t: r.t, conn: kit.Dial(r.t, r.srv.Addr)} }

// fetch sends one request with the Java consumer's limits, advances the offsets and
// returns the bytes of the whole batches in the response.
func (f *fetcher) fetch(offsets map[int32]int64) (delivered int) {
	req := kit.Fetch(11, coldTopic, 0, 0, mib)
	req.MaxBytes, req.MaxWaitMillis = 50*mib, 500
	topic := &req.Topics[0]
	part := topic.Partitions[0]
	topic.Partitions = nil
	for _, p := range slices.Sorted(maps.Keys(offsets)) {
		part.Partition, part.FetchOffset = p, offsets[p]
		topic.Partitions = append(topic.Partitions, part)
	}
	f.conn.Send(req)
	require.NoError(f.t, f.conn.SetReadDeadline(time.Now().Add(waitTimeout)))
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	require.NoError(f.t, resp.ReadFrom(f.next(int(binary.BigEndian.Uint32(f.next(4))))[4:]))
	require.Zero(f.t, resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			require.Zero(f.t, p.ErrorCode)
			// A response may end with part of a batch.
			for batch, rest, err := recordbatch.First(p.RecordBatches); err ==
				nil; batch, rest, err = recordbatch.First(rest) {
				offsets[p.Partition] = int64(batch.NextOffset())
				delivered += len(batch)
			}
		}
	}
	return delivered
}

// next reads n bytes, which are valid until the next call.
func (f *fetcher) next(n int) []byte {
	f.buffer = slices.Grow(f.buffer[:0], n)[:n]
	_, err := io.ReadFull(f.conn, f.buffer)
	require.NoError(f.t, err)
	return f.buffer
}

type reading struct {
	bytes       int
	longestWait time.Duration // for a response with records
}

// read reads partitions from their start to their remote end, one fetch at a time.
func (r *rig) read(partitions ...int32) (got reading) {
	f, offsets := r.fetcher(), map[int32]int64{}
	defer f.conn.Close()
	for _, p := range partitions {
		offsets[p] = 0
	}
	for last := time.Now(); len(offsets) > 0; {
		n := f.fetch(offsets)
		got.longestWait = max(got.longestWait, time.Since(last))
		require.Less(r.t, got.longestWait, waitTimeout, "no records arrive")
		if n > 0 {
			got.bytes, last = got.bytes+n, time.Now()
		}
		maps.DeleteFunc(offsets, func(p int32, offset int64) bool { return offset >= r.ends[p] })
	}
	return got
}

// plainGets downloads the segment objects in ranges and returns the MB/s.
func (r *rig) plainGets() float64 {
	var requests []*http.Request
	for _, o := range r.store.List("") {
		for at := int64(0); strings.HasSuffix(o.Key, ".seg") && at < o.Size; at += plainGetBytes {
			req := r.request(http.MethodGet, o.Key, nil)
			req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", at, at+plainGetBytes-1))
			requests = append(requests, req)
		}
	}
	return r.plain(requests)
}

// plainPuts uploads size bytes from memory and returns the MB/s.
func (r *rig) plainPuts(size, each int) float64 {
	body, requests := bytes.Repeat([]byte{1}, each), make([]*http.Request, size/each)
	for i := range requests {
		requests[i] = r.request(http.MethodPut, fmt.Sprint("plain/", i), body)
	}
	return r.plain(requests)
}

func (r *rig) request(method, key string, body []byte) *http.Request {
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.store.URL+"/"+distant.Bucket+"/"+key,
		bytes.NewReader(body))
	require.NoError(r.t, err)
	return req
}

func (r *rig) plain(requests []*http.Request) float64 {
	transport := &http.Transport{MaxIdleConnsPerHost: plainStreams}
	defer transport.CloseIdleConnections()
	r.store.Reset(distant.Cloud)
	var next atomic.Int64
	workers, start := kit.NewWorkers(r.t), time.Now()
	for range plainStreams {
		workers.Go(func() {
			buffer := make([]byte, 256<<10)
			for i := next.Add(1); i <= int64(len(requests)); i = next.Add(1) {
				resp, err := transport.RoundTrip(requests[i-1])
				require.NoError(r.t, err)
				require.Less(r.t, resp.StatusCode, 300)
				// The wrapper hides the ReadFrom of Discard, whose buffer is small.
				_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, resp.Body, buffer)
				require.NoError(r.t, err)
				require.NoError(r.t, resp.Body.Close())
			}
		})
	}
	workers.Wait()
	counts := r.store.Counts()
	return rate(counts.Downloaded+counts.Uploaded, time.Since(start))
}
