package groups

import (
	"context"
	"net/http"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// deleteView is the data of delete.html.
type deleteView struct {
	Name, Command  string
	Members        int
	ReadOnly, Done bool
	Err            error
}

// serveDelete asks for a group's name, and deletes the group on POST.
func serveDelete(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("name")
	if name == "" {
		page.RenderError(w, r, page.Groups, errNoName)
		return
	}
	var g group.Group
	err := visit.Client(r).WithGroupCoordinator(r.Context(), name,
		func(ctx context.Context, conn *client.Connection) (err error) {
			g, err = describeVisible(ctx, conn, name)
			return err
		})
	if err != nil {
		page.RenderError(w, r, page.Groups, err)
		return
	}
	v := deleteView{
		Name:     name,
		Command:  groupCommand(r, "delete", name),
		Members:  len(g.Members),
		ReadOnly: visit.FromRequest(r).ReadOnly,
	}
	if r.Method == http.MethodPost {
		v.Err = deleteGroup(r, name)
		v.Done = v.Err == nil
	}
	views.Render(w, r, "delete.html", page.View{
		Title:   "Delete " + output.SafeName(name),
		Section: page.Groups,
		Status:  page.HTTPStatusOf(v.Err),
		Data:    v,
	})
}

func deleteGroup(r *http.Request, name string) error {
	if err := checkTypedName(r, name, "deleted"); err != nil {
		return err
	}
	c := visit.Client(r)
	c.Timeout = actionTimeout
	_, err := group.Delete(r.Context(), c, name)
	return err
}
