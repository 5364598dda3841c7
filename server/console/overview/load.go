package overview

import (
	"net/http"
	"sync"

	"strandline/admin/client"
	"strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

type loadView struct {
	report.Load
	Err     error
	Verdict cluster.LoadVerdict
}

// Share returns a broker's traffic as a share of the busiest broker's.
func (v *loadView) Share(b report.BrokerTraffic) float64 {
	busiest := int64(1)
	for _, other := range v.Brokers {
		busiest = max(busiest, other.Traffic())
	}
	return float64(b.Traffic()) / float64(busiest)
}

// serveLoad shows what `cluster load` does. It is a page of its own, because the brokers report every replica for it.
func serveLoad(w http.ResponseWriter, r *http.Request) {
	var v loadView
	var judging sync.WaitGroup
	judging.Go(func() { v.Verdict = judgeLoad(r) })
	v.Err = visit.Client(r).GetStatus(r.Context(), report.LoadPath+"?top=20", &v.Load)
	judging.Wait()
	views.Render(w, r, "load.html", page.View{Title: "Load", Section: page.Load, Data: &v})
}

// judgeLoad asks for a plan, so that the page advises a rebalance only if that would move something.
func judgeLoad(r *http.Request) cluster.LoadVerdict {
	var plan report.RebalancePlan
	if err := visit.Client(r).GetStatus(r.Context(), report.LoadPlanPath, &plan); err != nil {
		return cluster.LoadVerdict{Headline: "There is no verdict.", Advice: []string{client.ExplainError(err)}}
	}
	return cluster.JudgeLoad(&plan, visit.FromRequest(r).Command)
}
