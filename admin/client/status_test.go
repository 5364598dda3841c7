package client

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/internal/chans"
)

// statusBroker answers an empty request after greeting, and a status request after work.
type statusBroker struct {
	greeting, work time.Duration
	stale          bool
	statusRequests atomic.Int32
}

func (b *statusBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, wait := kmsg.NewPtrDescribeClusterResponse(), b.greeting
	if extension.TagOf(&req.(*kmsg.DescribeClusterRequest).UnknownTags) != nil {
		response, err := json.Marshal(report.StatusResponse{Status: http.StatusOK, Stale: b.stale})
		if err != nil {
			return nil, err
		}
		b.statusRequests.Add(1)
		resp.UnknownTags.Set(extension.Tag, response)
		wait = b.work
	}
	if !chans.Sleep(ctx, wait) {
		return nil, ctx.Err()
	}
	return resp, nil
}

func TestSecondBrokerIsAskedOnlyIfTheFirstIsNoUse(t *testing.T) {
	const timeout = 30 * time.Second
	for name, c := range map[string]struct {
		first  *statusBroker
		took   time.Duration
		second int32
	}{
		"a large page":           {&statusBroker{work: 5 * time.Second}, 5 * time.Second, 0},
		"a silent broker":        {&statusBroker{greeting: time.Hour}, hedgeDelay, 1},
		"a page that never ends": {&statusBroker{work: time.Hour}, timeout / 3, 1},
		"no controller":          {&statusBroker{work: 2 * time.Second, stale: true}, 2 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				second, began := &statusBroker{}, time.Now()
				response, err := firstStatusResponse(ctx, []kmsg.Requestor{c.first, second}, report.TierPath)
				require.NoError(t, err)
				require.False(t, response.Stale)
				require.Equal(t, c.took, time.Since(began))
				require.Equal(t, c.second, second.statusRequests.Load())
			})
		})
	}
}
