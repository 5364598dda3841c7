package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
	"strandline/metadata/request"
)

// credentialChange is an update or deletion of a user's SCRAM credential. A request may have only one per user.
type credentialChange struct {
	user string
	row  access.Row
	outcome
}

// alterCredentials stores and deletes SCRAM credentials. It answers once for each user.
func (h *Handler) alterCredentials(
	ctx context.Context, _ call, req *kmsg.AlterUserSCRAMCredentialsRequest,
) *kmsg.AlterUserSCRAMCredentialsResponse {
	changes := credentialChanges(req)
	var change request.ChangeAccess
	for _, c := range changes {
		if c.code == codeNone {
			change.Rows = append(change.Rows, c.row)
		}
	}
	done, stored := h.submitAccessChange(ctx, change)
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, c := range changes {
		o := cmp.Or(c.outcome, stored)
		if o.code == codeNone {
			if c.row == c.row.Deletion() && !done.Changed[0] {
				o = errorOutcome(codeResourceNotFound, "The user has no credential for this mechanism.")
			}
			done.Changed = done.Changed[1:]
		}
		resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User:         c.user,
			ErrorCode:    o.code,
			ErrorMessage: o.text,
		})
	}
	return resp
}

// credentialChanges validates a request and returns one change per user, with that user's first error.
func credentialChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (changes []credentialChange) {
	position := map[string]int{}
	add := func(c credentialChange) {
		if i, twice := position[c.user]; twice {
			changes[i].outcome = cmp.Or(changes[i].outcome,
				errorOutcome(codeDuplicateResource, "A request may change only one credential of a user."))
			return
		}
		position[c.user], changes = len(changes), append(changes, c)
	}
	for _, d := range req.Deletions {
		m := access.Mechanism(d.Mechanism)
		add(credentialChange{d.Name, access.Credential{User: d.Name, Mechanism: m}.Row().Deletion(), checkUser(d.Name, m)})
	}
	for _, u := range req.Upsertions {
		m := access.Mechanism(u.Mechanism)
		c := credentialChange{user: u.Name, outcome: cmp.Or(checkUser(u.Name, m), checkUpsertion(u))}
		if c.code == codeNone {
			c.row = access.NewCredential(u.Name, m, u.Iterations, u.Salt, u.SaltedPassword).Row()
		}
		add(c)
	}
	return changes
}

func checkUser(name string, m access.Mechanism) outcome {
	switch {
	case name == "" || len(name) > securityNameBytesMax:
		return errorOutcome(codeUnacceptableCredential, "The user name is empty or too long.")
	case !m.Known():
		return errorOutcome(codeUnsupportedMechanism, "The mechanisms are SCRAM-SHA-256 and SCRAM-SHA-512.")
	}
	return outcome{}
}

func checkUpsertion(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) outcome {
	switch {
	case u.Iterations < access.MinIterations:
		return errorOutcome(codeUnacceptableCredential, "Too few iterations: the least is 4096.")
	case u.Iterations > access.MaxIterations:
		return errorOutcome(codeUnacceptableCredential, "Too many iterations: the most is 16384.")
	case len(u.SaltedPassword) == 0 || len(u.Salt) > securityNameBytesMax:
		return errorOutcome(codeUnacceptableCredential, "The salted password is empty, or the salt is too long.")
	}
	return outcome{}
}
