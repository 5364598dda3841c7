package overview

import (
	"net/http"

	"strandline/admin/report"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

type loadView struct {
	report.Load
	Err error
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
	v.Err = visit.Client(r).GetStatus(r.Context(), report.LoadPath+"?top=20", &v.Load)
	views.Render(w, r, "load.html", page.View{Title: "Load", Section: page.Cluster, Data: &v})
}
