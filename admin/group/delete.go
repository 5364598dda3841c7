package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
)

// Delete deletes groups that have no members, with their offsets. It returns those that it deleted, also with an error.
func Delete(ctx context.Context, c *client.Flags, names ...string) (deleted []string, _ error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var failed error
	err := c.WithGroupCoordinator(ctx, names[0], func(ctx context.Context, conn *client.Connection) error {
		adm := conn.Admin()
		resp, err := adm.DeleteGroups(ctx, names...)
		if err != nil && len(resp) == 0 {
			return client.GroupError(strings.Join(names, ", "), err, "")
		}
		var again []string
		var moved error
		for _, name := range names {
			r, ok := resp[name]
			switch {
			case !ok && c.IsFailoverError(err), c.IsFailoverError(r.Err):
				again, moved = append(again, name), client.GroupError(name, cmp.Or(r.Err, err), "")
			case !ok:
				failed = errors.Join(failed, client.GroupError(name, errors.Join(err, kerr.CoordinatorNotAvailable), ""))
			case r.Err != nil:
				failed = errors.Join(failed, client.GroupError(name, r.Err, r.ErrMessage))
			default:
				deleted = append(deleted, name)
			}
		}
		names = again
		return moved
	})
	return deleted, errors.Join(failed, err)
}
