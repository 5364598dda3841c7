package overview

import (
	"net/http"

	"strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

type clientRow = report.ConnectedClient

// clientListing has no default order, because the response has the busiest client first.
var clientListing = page.TableSpec[clientRow]{
	Noun: "client",
	Text: clientRow.Text,
	Columns: []page.Column[clientRow]{
		{Key: "address", Title: "Address", Compare: page.CompareBy(func(c clientRow) string { return c.Address })},
		{Key: "user", Title: "User", Compare: page.CompareBy(func(c clientRow) string { return c.User })},
		{Key: "id", Title: "Client id", Compare: page.CompareBy(func(c clientRow) string { return c.ClientID })},
		{Key: "library", Title: "Library", Compare: page.CompareBy(libraryAndVersion)},
		clientNumberColumn("connections", "Connections", report.ConnectedClientMeasures["connections"]),
		clientNumberColumn("requests", "Requests", report.ConnectedClientMeasures["requests"]),
		clientNumberColumn("in", "In", func(c clientRow) float64 { return c.BytesInPerSecond }),
		clientNumberColumn("out", "Out", func(c clientRow) float64 { return c.BytesOutPerSecond }),
	},
}

func libraryAndVersion(c clientRow) string { return c.Library + " " + c.Version }

func clientNumberColumn(key, title string, value func(clientRow) float64) page.Column[clientRow] {
	return page.Column[clientRow]{Key: key, Title: title, Number: true, Compare: page.CompareBy(value)}
}

type clientsView struct {
	Err             error
	Table           page.Table[clientRow]
	Missing         []string
	MostConnections string
	Command         string
}

// serveClients shows what `cluster clients` does.
func serveClients(w http.ResponseWriter, r *http.Request) {
	var list report.ConnectedClients
	err := visit.Client(r).GetStatus(r.Context(), report.ConnectedClientsPath, &list)
	views.Render(w, r, "clients.html", page.View{Title: "Clients", Section: page.Clients, Data: &clientsView{
		Err:             err,
		Table:           page.BuildTable(r, list.Clients, clientListing),
		Missing:         cluster.MissingClientsTexts(list),
		MostConnections: cluster.MostConnectionsText(list),
		Command:         visit.FromRequest(r).Command("cluster clients"),
	}})
}
