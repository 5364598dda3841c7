package sasl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/security/audit"
	"strandline/internal/jaas"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// scramUsers is a Service whose users a test changes.
type scramUsers struct {
	*Service
	t      *testing.T
	tables access.Tables
}

func newSCRAMUsers(t *testing.T) *scramUsers {
	s, err := service(t, "", config.SCRAM256, config.SCRAM512)
	require.NoError(t, err)
	u := &scramUsers{Service: s, t: t}
	s.SetUsers(func() Users { return Users{Tables: u.tables} })
	for _, m := range access.Mechanisms() {
		u.set("ann", m)
	}
	return u
}

// set stores the password "secret" with a new salt.
func (u *scramUsers) set(user string, m access.Mechanism) {
	salt := access.NewSalt()
	salted, err := m.SaltedPassword("secret", salt, access.MinIterations)
	require.NoError(u.t, err)
	u.tables, err = u.tables.Apply([]access.Row{access.NewCredential(user, m, access.MinIterations, salt, salted).Row()})
	require.NoError(u.t, err)
	u.UsersChanged()
}

// logIn logs ann in, and calls meanwhile before the last step. It returns the count of revocations.
func (u *scramUsers) logIn(mechanism string, meanwhile func()) *int {
	t, revocations := u.t, new(int)
	session := u.OpenSession("L", "", func() { *revocations++ })
	require.NoError(t, session.Handshake(t.Context(), mechanism))
	client, err := Client(mechanism, jaas.Module{Options: map[string]string{"username": "ann", "password": "secret"}}, "")
	require.NoError(t, err)
	exchange, token, err := client.Authenticate(t.Context(), "")
	require.NoError(t, err)
	reply, _, err := session.HandleToken(t.Context(), token)
	require.NoError(t, err)
	meanwhile()
	_, token, err = exchange.Challenge(reply)
	require.NoError(t, err)
	_, _, err = session.HandleToken(t.Context(), token)
	require.NoError(t, err)
	return revocations
}

func TestAReplacedCredentialRevokesOnlyItsOwnLogins(t *testing.T) {
	u := newSCRAMUsers(t)
	by256, by512 := u.logIn(config.SCRAM256, func() {}), u.logIn(config.SCRAM512, func() {})
	overHTTP, err := u.CheckPassword(t.Context(), audit.Caller{}, []string{"L"}, "ann", "secret")
	require.NoError(t, err)

	u.set("bob", access.SCRAMSHA256)
	require.Equal(t, []int{0, 0}, []int{*by256, *by512})
	require.True(t, overHTTP.Current())
	u.set("ann", access.SCRAMSHA256)
	require.Equal(t, []int{1, 0}, []int{*by256, *by512})
	require.False(t, overHTTP.Current())
	u.set("ann", access.SCRAMSHA512)
	require.Equal(t, []int{1, 1}, []int{*by256, *by512})
}

func TestAChangeDuringTheExchangeRevokesTheLoginButDoesNotFailIt(t *testing.T) {
	u := newSCRAMUsers(t)
	require.Equal(t, 1, *u.logIn(config.SCRAM512, func() { u.set("ann", access.SCRAMSHA512) }))
}
