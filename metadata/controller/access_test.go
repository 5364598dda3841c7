package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func readACL(topic string, p access.Permission) access.ACL {
	return access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       topic,
		Principal:  "User:a",
		Host:       "*",
		Operation:  access.Read,
		Permission: p,
	}
}

func TestOnlyValidEntriesAreStored(t *testing.T) {
	f := newFleet(t, 2)
	row := readACL("t", access.Allow).Row()
	f.must(request.ChangeAccess{Rows: []access.Row{row.Deletion()}})
	require.ErrorIs(t, f.ask(request.ChangeAccess{Rows: []access.Row{row, {Key: "Z", Value: "z"}}}),
		request.ErrInvalidRequest)
	require.ErrorIs(t, f.ask(request.ChangeAccess{
		Rows: []access.Row{readACL(strings.Repeat("t", command.MaxBytes), access.Allow).Row()},
	}), request.ErrInvalidRequest)
	f.must(request.ChangeAccess{Rows: []access.Row{row}})
	require.Equal(t, 1, f.img.Access().ACLs.Len())
}

func TestALargeChangeTakesRightsAwayFirst(t *testing.T) {
	f := newFleet(t, 1)
	var rows []access.Row
	for n := range 2000 {
		rows = append(rows, readACL(fmt.Sprintf("%0200d", n), access.Allow).Row())
	}
	deny := readACL("secret", access.Deny).Row()
	out := f.c.Handle(request.ChangeAccess{Rows: append(rows, deny)}, f.now)
	require.Len(t, out.Commands, 2)
	require.Equal(t, deny, out.Commands[0].Records[0].(command.AccessChanged).Rows[0])
	f.play(out)
	require.Equal(t, 2001, f.img.Access().ACLs.Len())
	f.must(request.ChangeAccess{DeleteACLs: []access.Filter{{ACL: readACL("", access.Allow), AnyName: true}}})
	require.Equal(t, 1, f.img.Access().ACLs.Len())
}

func TestInitialUsersAreTakenOnce(t *testing.T) {
	user := func(name string) []access.Row {
		return []access.Row{access.Credential{User: name, Mechanism: access.SCRAMSHA256}.Row()}
	}
	for _, seeded := range []bool{true, false} {
		f := newFleet(t, 1)
		f.must(request.ChangeAccess{Rows: user("first"), Seed: seeded})
		f.must(request.ChangeAccess{Rows: user("second"), Seed: true})
		require.Equal(t, 1, f.img.Access().Credentials.Len())
		f.must(request.ChangeAccess{Rows: []access.Row{user("first")[0].Deletion()}})
		f.must(request.ChangeAccess{Rows: user("first"), Seed: true})
		require.Zero(t, f.img.Access().Credentials.Len())
	}
}

func TestTheDecoySeedIsStoredOnce(t *testing.T) {
	user := func(name string) access.Row {
		return access.Credential{User: name, Mechanism: access.SCRAMSHA256, Salt: access.NewSalt()}.Row()
	}
	f := newFleet(t, 2)
	f.must(request.ChangeAccess{Rows: []access.Row{readACL("t", access.Allow).Row()}})
	require.Empty(t, f.img.SCRAMDecoySeed())
	out := f.c.Handle(request.ChangeAccess{Rows: []access.Row{user("a")}}, f.now)
	require.Len(t, out.Commands, 1, "no node sees a user without the seed")
	require.EqualValues(t, 1, command.LevelOf(out.Commands[0].Records[0]))
	f.play(out)
	seed := f.img.SCRAMDecoySeed()
	require.NotEmpty(t, seed)
	f.must(request.ChangeAccess{Rows: []access.Row{user("a").Deletion()}})
	f.must(request.ChangeAccess{Rows: []access.Row{user("b")}})
	require.Error(t,
		f.ask(request.AlterConfigs{Resources: []request.AlterConfig{{Kind: request.BrokerResource, Name: "-2"}}}))
	f.newController()
	require.Equal(t, seed, f.img.SCRAMDecoySeed())

	upgraded := newFleet(t, 2)
	upgraded.must(request.ChangeAccess{Rows: []access.Row{readACL("t", access.Allow).Row()}})
	upgraded.c.resetOutputAndSetTime(upgraded.now)
	require.NoError(t, upgraded.c.propose([]command.Record{command.AccessChanged{Rows: []access.Row{user("a")}}}))
	upgraded.play(upgraded.c.takeOutput(nil))
	require.Empty(t, upgraded.img.SCRAMDecoySeed())
	upgraded.newController()
	require.NotContains(t, []string{"", seed}, upgraded.img.SCRAMDecoySeed())
}

// aclsOf selects all ACLs of a principal.
func aclsOf(principal string) access.Filter {
	return access.Filter{
		AnyName: true,
		AnyHost: true,
		ACL: access.ACL{
			Resource:   access.AnyResource,
			Pattern:    access.AnyPattern,
			Principal:  principal,
			Operation:  access.AnyOperation,
			Permission: access.AnyPermission,
		},
	}
}

func TestAnUnfinishedRecoveryRestoresNothingThatWasDeleted(t *testing.T) {
	kept, plain := readACL("kept", access.Allow), readACL("t", access.Allow)
	kept.Principal = "User:kept"
	longest, binary := plain, plain
	longest.Name = strings.Repeat("n", 32767)
	longest.Principal = strings.Repeat("p", 32767)
	longest.Host = strings.Repeat("h", 32767)
	binary.Name = strings.Repeat("\xff", 32767)
	anyOperation := access.Filter{ACL: longest}
	anyOperation.Operation = access.AnyOperation
	user := access.Credential{User: "a", Mechanism: access.SCRAMSHA256}.Row()
	revoke := func(f access.Filter) request.ChangeAccess {
		return request.ChangeAccess{DeleteACLs: []access.Filter{f}}
	}

	partial, whole := request.MarkRecovery{RestWaits: true}, request.MarkRecovery{Running: true}
	for name, c := range map[string]struct {
		saved    access.Row
		deletion request.ChangeAccess
	}{
		"one ACL":          {plain.Row(), revoke(access.Filter{ACL: plain})},
		"a principal":      {plain.Row(), revoke(aclsOf(plain.Principal))},
		"a long filter":    {longest.Row(), revoke(anyOperation)},
		"a name of binary": {binary.Row(), revoke(access.Filter{ACL: binary})},
		"a user":           {user, request.ChangeAccess{Rows: []access.Row{user.Deletion()}}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, order := range [][2]request.MarkRecovery{
				{partial, partial}, {partial, whole}, {whole, partial}, {whole, whole},
			} {
				f := newFleet(t, 1)
				f.must(order[0])
				f.must(c.deletion)
				f.newController()
				f.must(order[1])
				f.must(request.ChangeAccess{Rows: []access.Row{c.saved, kept.Row()}, Restore: true})
				require.True(t, slices.Equal([]access.Row{kept.Row()}, slices.Collect(f.img.Access().Rows())), "%+v", order)

				f.must(request.ChangeAccess{Rows: []access.Row{c.saved}})
				require.True(t, f.img.Access().StoredRow(c.saved) == c.saved, "a client may create it again")
				f.must(request.MarkRecovery{})
				f.must(c.deletion)
				require.Empty(t, f.img.RecoveryExclusions())
			}
		})
	}
}

func TestAFilterThatARecoveryWouldForgetIsRefused(t *testing.T) {
	for _, principal := range []string{"User:\xff", strings.Repeat("\x01", 32767)} {
		f := newFleet(t, 1)
		revoke := request.ChangeAccess{DeleteACLs: []access.Filter{aclsOf(principal)}}
		f.must(revoke)
		f.must(request.MarkRecovery{RestWaits: true})
		require.ErrorIs(t, f.ask(revoke), request.ErrInvalidRequest)
	}
}

func TestAnUnfinishedRecoveryNotesTheDeletionOfAConfigThatIsNotSet(t *testing.T) {
	f := newFleet(t, 1)
	f.must(request.MarkRecovery{RestWaits: true})
	deletion := func(key string) []request.ConfigOp { return []request.ConfigOp{{Key: key, Op: request.ConfigDelete}} }
	f.must(request.AlterConfigs{Resources: []request.AlterConfig{
		{Kind: request.BrokerResource, Ops: deletion("log.retention.ms")},
		{Kind: request.BrokerResource, Name: "1", Ops: deletion("log.retention.bytes")},
		{Kind: request.GroupResource, Name: "g", Ops: deletion("consumer.session.timeout.ms")},
	}})
	want := []image.RecoveryExclusion{
		image.ConfigExclusion("", "log.retention.ms"), image.ConfigExclusion("g", "consumer.session.timeout.ms"),
	}
	require.ElementsMatch(t, want, f.img.RecoveryExclusions())
}

func TestNoACLArrivesWhileAnExposedBrokerRuns(t *testing.T) {
	f := newFleet(t, 3)
	f.must(request.CreateMirror{Mirror: request.Mirror{Name: "m", Source: []string{"s:1"}, ACLs: true}})
	f.machine(2).Features = maps.Clone(f.machine(2).Features)
	f.machine(2).Features[config.ExposedFeature] = request.FeatureRange{}
	f.boot(2)
	a := readACL("t", access.Deny)
	for _, r := range []request.Request{
		request.ChangeAccess{Rows: []access.Row{a.Row()}},
		request.ChangeAccess{Rows: []access.Row{a.Row()}, Restore: true},
		request.CopyMirrorACLs{Mirror: "m", Add: []access.ACL{a}},
	} {
		require.ErrorContains(t, f.ask(r), "Broker 2 has no authorizer")
	}
	f.must(request.ChangeAccess{Rows: []access.Row{access.Credential{User: "u", Mechanism: access.SCRAMSHA256}.Row()}})
	require.Zero(t, f.img.Access().ACLs.Len())

	f.fence(2)
	f.must(request.ChangeAccess{Rows: []access.Row{a.Row()}})
	require.Equal(t, 1, f.img.Access().ACLs.Len())
}
