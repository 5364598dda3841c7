package groups

import (
	"cmp"
	"embed"
	"html/template"
	"net/http"
	"strings"
	"time"

	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/units"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, template.FuncMap{
	"age":        formatAge,
	"text":       stringOrEmpty,
	"held":       group.CountAcquiredRecords,
	"rebalances": group.RebalancesText,
	"cause":      group.CauseText,
})

// Routes registers the pages.
func Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /console/groups", serveList)
	mux.HandleFunc("GET /console/group", serveGroup)
	mux.HandleFunc("GET /console/group/reset", serveResetPreview)
	mux.HandleFunc("POST /console/group/reset", serveResetApply)
	mux.HandleFunc("GET /console/group/delete", serveDelete)
	mux.HandleFunc("POST /console/group/delete", serveDelete)
}

// actionTimeout bounds an action. It allows for a timestamp lookup in the object store and for a slow offset commit.
const actionTimeout = 15 * time.Second

// checkTypedName refuses an action unless the user typed the group's name. done is what the action does, as in "reset".
func checkTypedName(r *http.Request, name, done string) error {
	if name == "" || r.PostFormValue("confirm") != page.Shown(name) {
		return usage.Errorf("the name that you typed is not the group's; nothing was %s", done)
	}
	return nil
}

// formatAge formats an age, without the milliseconds once it reaches a second.
func formatAge(ms int64) string {
	if ms >= 1000 {
		ms -= ms % 1000
	}
	return units.Millis(ms)
}

func stringOrEmpty(s *string) string { return *cmp.Or(s, new(string)) }

// groupCommand returns a command line of `strandline group` for one group.
func groupCommand(r *http.Request, verb, name string, flags ...string) string {
	args := ""
	for _, flag := range flags {
		args += " " + output.ShellQuote(flag)
	}
	if strings.HasPrefix(name, "-") { // it would be read as a flag
		return visit.FromRequest(r).Command("group "+verb+args) + " -- " + output.ShellQuote(name)
	}
	return visit.FromRequest(r).Command("group " + verb + " " + output.ShellQuote(name) + args)
}
