package records

import (
	"embed"
	"html/template"
	"net/http"

	"strandline/server/console/page"
)

const listPath = "/console/records"

//go:embed *.html *.js
var files embed.FS

var views = page.NewViews(files, template.FuncMap{
	"content": contentOf, "instant": formatTimestamp,
	"mebibytes": func(n int64) int64 { return n << 20 },
	"previous":  func(n int64) int64 { return n - 1 },
})

// Routes registers the pages.
func Routes(mux *http.ServeMux) {
	views.Mount(mux)
	mux.HandleFunc("GET "+listPath, serveList)
	mux.HandleFunc("GET "+exportPath, serveExport)
	mux.HandleFunc("GET /console/record", serveRecord)
	mux.HandleFunc("GET "+copyPath, serveCopy)
	mux.HandleFunc("POST "+copyPath, serveCopy)
	mux.HandleFunc("GET "+writePath, serveWrite)
	mux.HandleFunc("POST "+writePath, serveWrite)
	mux.HandleFunc("POST "+writePath+page.PreviewSuffix, serveWrite) // a POST keeps the record out of URLs
}
