// Package access is the console's read-only page of users, ACLs and quotas.
//
// Goroutines: one for each part of the page, ended before the page is sent.
package access

import (
	"embed"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/acl"
	"strandline/admin/quota"
	"strandline/admin/user"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html
var files embed.FS

var views = page.NewViews(files, nil)

// Routes registers the page.
func Routes(mux *http.ServeMux) { mux.HandleFunc("GET "+page.Access.Path, serveAccess) }

var userListing = page.TableSpec[user.Row]{
	Noun:    "user",
	Prefix:  "user-",
	PerPage: 20,
	Text:    func(u user.Row) string { return u.User },
	Columns: []page.Column[user.Row]{{Title: "User"}, {Title: "Mechanisms"}},
}

var aclListing = page.TableSpec[acl.Row]{
	Noun:   "ACL",
	Prefix: "acl-",
	Sort:   "principal",
	Text: func(a acl.Row) string {
		return strings.Join([]string{a.Principal, a.Resource, a.Name, a.Pattern, a.Permission, a.Operation, a.Host}, " ")
	},
	Columns: []page.Column[acl.Row]{
		{Key: "principal", Title: "Principal", Compare: page.CompareBy(func(a acl.Row) string { return a.Principal })},
		{Key: "operation", Title: "Operation", Compare: page.CompareBy(func(a acl.Row) string { return a.Operation })},
		{
			Key: "resource", Title: "Resource",
			Compare: page.CompareBy(func(a acl.Row) string { return a.Resource + " " + a.Name }),
		},
		{Title: "Host", Wide: true},
	},
}

var quotaListing = page.TableSpec[quota.Line]{
	Noun:    "quota",
	Prefix:  "quota-",
	PerPage: 20,
	Text:    func(q quota.Line) string { return q.Entity + " " + q.Key },
	Columns: []page.Column[quota.Line]{
		{Title: "Applies to"}, {Title: "Quota"}, {Title: "Limit on each broker", Number: true},
	},
}

// section is one table of the Access page, with the commands that change its rows.
type section[T any] struct {
	Table    page.Table[T]
	Err      error
	Commands []string
}

func newSection[T any](r *http.Request, l page.TableSpec[T], rows []T, err error, commands ...string) section[T] {
	for i, args := range commands {
		commands[i] = visit.FromRequest(r).Command(args)
	}
	return section[T]{page.BuildTable(r, rows, l), err, commands}
}

func serveAccess(w http.ResponseWriter, r *http.Request) {
	var v struct {
		Users        section[user.Row]
		ACLs         section[acl.Row]
		Quotas       section[quota.Line]
		NoAuthorizer bool
	}
	var parts sync.WaitGroup
	parts.Go(func() {
		rows, err := user.List(r.Context(), visit.Client(r))
		v.Users = newSection(r, userListing, rows, err, "user set NAME", "user delete NAME")
	})
	parts.Go(func() {
		rows, err := acl.List(r.Context(), visit.Client(r))
		v.NoAuthorizer = errors.Is(err, kerr.SecurityDisabled)
		v.ACLs = newSection(r, aclListing, rows, err, "acl grant --principal NAME --producer --topic TOPIC",
			"acl grant --principal NAME --consumer --topic TOPIC --group GROUP", "acl revoke --principal NAME --all")
	})
	rows, err := quota.List(r.Context(), visit.Client(r))
	v.Quotas = newSection(r, quotaListing, rows, err, "quota set --user NAME producer_byte_rate=10MiB",
		"quota remove --user NAME")
	parts.Wait()
	views.Render(w, r, "access.html", page.View{Title: "Access", Section: page.Access, Data: v})
}
