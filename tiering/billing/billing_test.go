package billing

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func answer(m *Meter, request string, status int) {
	method, target, _ := strings.Cut(request, " ")
	m.Count(httptest.NewRequest(method, target, nil), &http.Response{StatusCode: status, ContentLength: 100})
}

func TestRequestsCountAsS3BillsThem(t *testing.T) {
	for _, c := range []struct {
		request string
		status  int
		want    Amounts
	}{
		{"PUT /b/k", 200, Amounts{Put: 1}},
		{"PUT /b/k", 503, Amounts{}},
		{"POST /b/k?uploads", 200, Amounts{Put: 1}},
		{"PUT /b/k?partNumber=2&uploadId=u", 200, Amounts{Put: 1}},
		{"POST /b/k?uploadId=u", 200, Amounts{Put: 1}},
		{"DELETE /b/k?uploadId=u", 204, Amounts{Delete: 1}},
		{"POST /b?delete", 200, Amounts{Delete: 1}},
		{"GET /b?list-type=2&continuation-token=t", 200, Amounts{List: 1}},
		{"GET /b?uploads", 200, Amounts{List: 1}},
		{"GET /b/k", 206, Amounts{Get: 1, Download: 100}},
		{"GET /b/k", 404, Amounts{Get: 1}},
		{"HEAD /b/k", 200, Amounts{Get: 1}},
	} {
		var m Meter
		answer(&m, c.request, c.status)
		require.Equal(t, c.want, m.Read().SinceStart, "%s: %d", c.request, c.status)
	}
}

func TestProjectionSkipsTheStartAndForgetsOldDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		answer(&m, "PUT /b/k", 200)
		time.Sleep(time.Hour) // a start that waits for other nodes
		require.Nil(t, m.Read().PerMonth)
		m.Started()
		answer(&m, "PUT /b/k", 200)
		time.Sleep(warmUpTime)
		require.Equal(t, Reading{SinceStart: Amounts{Put: 2}}, m.Read())

		hourly := func(hours, requests int) {
			for range hours * requests {
				answer(&m, "PUT /b/k", 200)
				time.Sleep(time.Hour / time.Duration(requests))
			}
		}
		hourly(2, 10)
		require.Equal(t, Reading{Amounts{Put: 22}, Amounts{Put: 7300}, 7200}, m.Read())
		hourly(24, 1)
		require.Equal(t, Reading{Amounts{Put: 46}, Amounts{Put: 730}, 86400}, m.Read())
		time.Sleep(100 * time.Hour)
		require.Equal(t, Reading{Amounts{Put: 46}, Amounts{Put: 0}, 86400}, m.Read())
	})
}

func TestEstimateSumsBrokersAndNamesItsGaps(t *testing.T) {
	readings := map[cluster.BrokerID]*Reading{
		1: {Amounts{Put: 1}, Amounts{Put: 1e6, Download: 10 << 30}, 88000},
		2: {Amounts{Put: 2}, Amounts{Put: 1e6, List: 2e5, Get: 1e7, Delete: 1e9}, 87000},
	}
	e := NewEstimate(1000<<30, readings, config.DefaultPrices())
	require.InDelta(t, 23+10+1+4, e.DollarsPerMonth, 1e-9)
	require.Equal(t, 87000.0, e.ObservedSeconds)
	require.False(t, e.Rough)
	e.Reprice(config.Prices{Storage: 0, Download: 0.1})
	require.InDelta(t, 10+1+4+1, e.DollarsPerMonth, 1e-9)

	readings[3], readings[4] = nil, &Reading{SinceStart: Amounts{Put: 4}}
	e = NewEstimate(0, readings, config.DefaultPrices())
	require.Equal(t, LineItem{Put, 7, 2e6, 0.005, 10}, e.Items[1])
	require.Equal(t, [][]cluster.BrokerID{{3}, {4}}, [][]cluster.BrokerID{e.Missing, e.Starting})
	require.True(t, e.Rough)
}
