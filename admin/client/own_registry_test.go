package client

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/schema/rest"
)

// registryBroker is a lone broker in memory, whose registry answers each request with its path.
type registryBroker struct {
	t         *testing.T
	transport http.RoundTripper

	dials, open, asked atomic.Int32
	drops              atomic.Int32 // the number of requests after which it closes the connection without an answer
	delay              atomic.Int64 // before each answer
}

func withRegistryBroker(t *testing.T, test func(*testing.T, *registryBroker)) {
	synctest.Test(t, func(t *testing.T) {
		b := &registryBroker{t: t}
		flags := &Flags{Timeout: time.Minute, Bootstrap: "broker:9092", Seeds: []string{"broker:9092"}}
		flags.security.Dial = func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			b.dials.Add(1)
			b.open.Add(1)
			go b.serve(far)
			return near, nil
		}
		b.transport = flags.builtinRegistryTransport()
		test(t, b)
		time.Sleep(time.Minute)
		require.Zero(t, b.open.Load(), "connections that are still open")
	})
}

func (b *registryBroker) serve(c net.Conn) {
	defer b.open.Add(-1)
	defer c.Close()
	for {
		var size int32
		if binary.Read(c, binary.BigEndian, &size) != nil {
			return
		}
		r := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(c, r.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(r.Int16())
		req.SetVersion(r.Int16())
		frame := kbin.AppendInt32(make([]byte, 4), r.Int32())
		r.NullableString() // the client id
		if req.IsFlexible() {
			kmsg.SkipTags(&r)
		}
		if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
			frame = append(frame, 0)
		}
		assert.NoError(b.t, req.ReadFrom(r.Src))
		resp := req.ResponseKind()
		if !b.answer(req, resp) {
			return
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		_, _ = c.Write(frame)
	}
}

func (b *registryBroker) answer(req kmsg.Request, resp kmsg.Response) bool {
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 8}, {ApiKey: kmsg.DescribeCluster.Int16()},
		}
	case *kmsg.MetadataResponse:
		resp.ClusterID = new("cluster")
		resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "broker", Port: 9092}}
	case *kmsg.DescribeClusterResponse:
		b.asked.Add(1)
		time.Sleep(time.Duration(b.delay.Load()))
		if b.drops.Load() > 0 {
			b.drops.Add(-1)
			return false
		}
		var asked rest.Request
		tag := extension.TagOf(&req.(*kmsg.DescribeClusterRequest).UnknownTags)
		assert.NoError(b.t, json.Unmarshal(bytes.TrimPrefix(tag, []byte(extension.SchemasPath)), &asked))
		target, _ := json.Marshal(asked.Target)
		answer, _ := json.Marshal(rest.Response{Status: http.StatusOK, Body: target})
		status, _ := json.Marshal(report.StatusResponse{Status: http.StatusOK, Body: answer})
		resp.UnknownTags.Set(extension.Tag, status)
	}
	return true
}

func (b *registryBroker) request(ctx context.Context, method, path string) error {
	req, _ := http.NewRequestWithContext(ctx, method, "http://cluster"+path, nil)
	resp, err := b.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	var echoed string
	assert.NoError(b.t, json.NewDecoder(resp.Body).Decode(&echoed))
	assert.Equal(b.t, path, echoed)
	return nil
}

// dialsFor returns the connections that n reads need.
func (b *registryBroker) dialsFor(n int) int {
	before := b.dials.Load()
	for range n {
		require.NoError(b.t, b.request(b.t.Context(), http.MethodGet, "/subjects"))
		time.Sleep(900 * time.Millisecond)
	}
	return int(b.dials.Load() - before)
}

func TestRegistryRequestsShareAConnection(t *testing.T) {
	withRegistryBroker(t, func(t *testing.T, b *registryBroker) {
		require.Positive(t, b.dialsFor(2))
		require.Zero(t, b.dialsFor(50))

		before := b.dials.Load()
		var requests sync.WaitGroup
		for _, path := range []string{"/a", "/b", "/c", "/d"} {
			requests.Go(func() { assert.NoError(t, b.request(t.Context(), http.MethodPost, path)) })
		}
		requests.Wait()
		b.delay.Store(int64(2 * time.Second))
		b.dialsFor(1)
		require.Equal(t, before, b.dials.Load(), "neither overlapping nor slow requests end it")

		time.Sleep(200 * time.Millisecond)
		require.Zero(t, b.open.Load(), "a second without a request does")
		require.Positive(t, b.dialsFor(1))
		require.Zero(t, b.dialsFor(3))
	})
}

func TestAReadThatFailsOnTheKeptConnectionGetsANewOne(t *testing.T) {
	withRegistryBroker(t, func(t *testing.T, b *registryBroker) {
		b.dialsFor(2)
		b.drops.Store(1)
		require.Positive(t, b.dialsFor(2))
		require.Zero(t, b.dialsFor(3))
	})
}

func TestADeletionInTheRegistryIsNeverRepeated(t *testing.T) {
	withRegistryBroker(t, func(t *testing.T, b *registryBroker) {
		b.dialsFor(2)
		b.drops.Store(1)
		err := b.request(t.Context(), http.MethodDelete, "/subjects/s/versions/latest")
		require.ErrorContains(t, err, "may or may not have been made")
		require.EqualValues(t, 3, b.asked.Load())
	})
}

func TestARequestOnTheKeptConnectionEndsWithItsContext(t *testing.T) {
	withRegistryBroker(t, func(t *testing.T, b *registryBroker) {
		b.dialsFor(2)
		b.delay.Store(int64(5 * time.Second))
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Error(t, b.request(ctx, http.MethodGet, "/slow"))
		require.Less(t, time.Since(began), 2*time.Second)
		b.delay.Store(0)
		b.dialsFor(2)
		require.Zero(t, b.dialsFor(3))
	})
}
