package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestAccessEntries(t *testing.T) {
	l := newLog(t)
	acl := access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "t",
		Principal:  "User:a",
		Host:       "*",
		Operation:  access.Read,
		Permission: access.Allow,
	}.Row()
	user := access.Credential{User: "a", Mechanism: access.SCRAMSHA256, Iterations: 4096, Salt: []byte{1}}.Row()
	quota := access.Quota{
		Entity: access.Entity{IP: access.DefaultName},
		Key:    access.ConnectionCreationRate,
		Value:  2,
	}.Row()
	all := command.AccessChanged{Rows: []access.Row{acl, user, quota, access.SeededRow()}}
	l.refused("needs level 4", all)
	l.do(command.FeatureSet{Name: VersionFeature, Level: 4}, command.FeatureSet{Name: TransactionFeature, Level: 2})
	before := l.img
	require.False(t, l.do(all).Empty())
	require.Equal(t, all.Rows, Diff(before, l.img).Access)
	golden(t, l.img, "testdata/level4_access.hex")
	l.refused("cannot be read", command.AccessChanged{Rows: []access.Row{acl.Deletion(), {Key: "Z", Value: "z"}}})

	put, del := l.do(command.AccessChanged{Rows: []access.Row{acl.Deletion(), acl, user, user.Deletion()}}).Entries()
	require.Contains(t, put, accessEntry(acl))
	require.NotContains(t, put, accessEntry(user))
	require.NotContains(t, del, accessEntry(acl).Key)
	require.Contains(t, del, accessEntry(user).Key)
	loaded, err := Load(func(yield func(Entry, error) bool) {
		for e := range l.img.Entries() {
			if !yield(e, nil) {
				return
			}
		}
	})
	require.NoError(t, err)
	require.Empty(t, access.Diff(l.img.Access(), loaded.Access()))
}

func TestAClusterIsClosedIfAllItsBrokersAre(t *testing.T) {
	require.False(t, Empty().IsClosed())
	l := newLog(t)
	closed := map[string]request.FeatureRange{config.ClosedFeature: {}}
	l.do(command.BrokerRegistered{ID: 1, Features: closed}, command.BrokerRegistered{ID: 2})
	require.False(t, l.img.IsClosed())
	for _, b := range l.img.Brokers() {
		l.do(command.BrokerRegistered{ID: b.ID, Features: closed})
	}
	require.True(t, l.img.IsClosed())
	l.do(command.BrokerRegistered{ID: 1})
	l.do(ClosingRecords()...)
	require.True(t, l.img.IsClosed())
}

func TestAClusterIsAsClosedAsItsLeastClosedBroker(t *testing.T) {
	for second, want := range map[Closure][2]bool{
		Open:               {false, false},
		ClosedByLogins:     {false, true},
		ClosedByAuthorizer: {true, false},
	} {
		l := newLog(t)
		for _, b := range l.img.Brokers() {
			l.do(command.BrokerRegistered{ID: b.ID, Features: map[string]request.FeatureRange{config.ClosedFeature: {}}})
		}
		features := map[string]request.FeatureRange{}
		second.AddTo(features)
		_, needsAuthorizer := features[config.ClosedFeature] // as release 0.16 reads it
		require.Equal(t, second == ClosedByAuthorizer, needsAuthorizer)
		l.do(command.BrokerRegistered{ID: 2, Features: features})
		require.Equal(t, second, l.img.ClosureOf(2))
		require.Equal(t, want, [2]bool{l.img.IsClosed(), l.img.IsClosedByLogins()}, second)
	}
}
