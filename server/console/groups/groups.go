package groups

import (
	"cmp"
	"embed"
	"html/template"
	"net/http"
	"strings"

	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, template.FuncMap{"age": age, "text": text, "held": group.HeldRecords})

// Routes registers the pages.
func Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /console/groups", list)
	mux.HandleFunc("GET /console/group", show)
	mux.HandleFunc("GET /console/group/reset", preview)
	mux.HandleFunc("POST /console/group/reset", apply)
}

// formatAge formats an age, without the milliseconds once it reaches a second.
func age(ms int64) string {
	if ms >= 1000 {
		ms -= ms % 1000
	}
	return units.Millis(ms)
}

func text(s *string) string { return *cmp.Or(s, new(string)) }

// sortValue returns k's number, or a value that sorts below all others if k is unknown.
func known(k output.Known) int64 {
	if !k.OK {
		return -1 << 63
	}
	return k.N
}

// command returns a command line of `strandline group` for one group.
func command(r *http.Request, verb, name string, flags ...string) string {
	args := ""
	for _, flag := range flags {
		args += " " + output.ShellWord(flag)
	}
	if strings.HasPrefix(name, "-") { // it would be read as a flag
		return visit.Of(r).Command("group "+verb+args) + " -- " + output.ShellWord(name)
	}
	return visit.Of(r).Command("group " + verb + " " + output.ShellWord(name) + args)
}
