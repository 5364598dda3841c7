package user

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/metadata/access"
)

// Row is one user in the output.
type Row struct {
	User        string          `json:"user"`
	Credentials []credentialRow `json:"credentials,omitempty"`
}

type credentialRow struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// List returns the SCRAM users, sorted by name.
func List(ctx context.Context, c *client.Flags) (rows []Row, err error) {
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		resp, err := new(kmsg.DescribeUserSCRAMCredentialsRequest).RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		for _, u := range resp.Results {
			row := Row{User: u.User}
			for _, info := range u.CredentialInfos {
				row.Credentials = append(row.Credentials, credentialRow{
					access.Mechanism(info.Mechanism).String(), info.Iterations,
				})
			}
			rows = append(rows, row)
		}
		return client.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	})
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Compare(a.User, b.User) })
	return rows, err
}
