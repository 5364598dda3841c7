package txns

import (
	"cmp"
	"context"
	"embed"
	"html/template"
	"net/http"
	"slices"
	"sync"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/txn"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, template.FuncMap{"inSeconds": func(ms int64) float64 { return float64(ms) / 1000 }})

// Routes registers the page.
func Routes(mux *http.ServeMux) { mux.HandleFunc("GET /console/transactions", serveTransactions) }

var openListing = page.TableSpec[txn.Row]{
	Noun: "transaction", Sort: "-open",
	Text: func(t txn.Row) string { return t.ID },
	Columns: []page.Column[txn.Row]{
		{Key: "id", Title: "Transactional id", Compare: page.CompareBy(func(t txn.Row) string { return t.ID })},
		{Key: "state", Title: "State", Compare: page.CompareBy(func(t txn.Row) string { return t.State })},
		{
			Key: "open", Title: "Open for", Number: true,
			Optional: func(t txn.Row) output.OptionalInt { return t.DurationMs },
		},
		{Title: "Timeout", Number: true, Wide: true},
		{Title: "Partitions", Wide: true},
		{Title: "Producer id", Number: true, Wide: true},
		{Title: "Coordinator", Number: true, Wide: true},
	},
}

var hangingListing = page.TableSpec[txn.HangingTxn]{
	Noun: "hanging transaction", Prefix: "h",
	Columns: []page.Column[txn.HangingTxn]{
		{Title: "Topic"},
		{Title: "Partition", Number: true},
		{Title: "Start offset", Number: true},
		{Title: "Last record", Wide: true},
		{Title: "Producer id", Number: true, Wide: true},
		{Title: "Transactional id", Wide: true},
	},
}

type view struct {
	Open                page.Table[txn.Row]
	Hanging             page.Table[txn.HangingTxn]
	OpenErr, HangingErr error
	Held                []page.HeldUpload
	Visit               visit.Visit
}

// HoldsUploads reports whether a producer's open transaction blocks the upload of segments.
func (v view) HoldsUploads(producer int64) bool {
	return slices.ContainsFunc(v.Held, func(h page.HeldUpload) bool { return int64(h.ProducerID) == producer })
}

func serveTransactions(w http.ResponseWriter, r *http.Request) {
	v := view{Visit: visit.FromRequest(r)}
	var searching sync.WaitGroup
	searching.Go(func() {
		var hanging []txn.HangingTxn
		err := visit.Client(r).WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) error {
			hanging, v.HangingErr = txn.FindHanging(ctx, conn)
			return nil // the page refreshes itself, so it does not wait for a failover
		})
		v.Hanging, v.HangingErr = page.BuildTable(r, hanging, hangingListing), cmp.Or(err, v.HangingErr)
	})
	open, err := txn.ListOpen(r.Context(), visit.Client(r))
	v.Open, v.OpenErr = page.BuildTable(r, open, openListing), err
	searching.Wait()
	if v.Open.Total+v.Hanging.Total > 0 {
		var tier report.Tier
		// optional: transactions are listed even without the tier's status
		_ = visit.Client(r).GetStatus(r.Context(), report.TierPath, &tier)
		v.Held = page.HeldUploads(tier.Partitions)
	}
	views.Render(w, r, "txns.html", page.View{Title: "Transactions", Section: page.Transactions, Data: v})
}
