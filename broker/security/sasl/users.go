package sasl

import (
	"bytes"
	"cmp"
	"sync"

	"strandline/metadata/access"
)

// Users is a snapshot of the SCRAM users in the metadata.
type Users struct {
	access.Tables
	// DecoySeed seeds the fake credentials of unknown users. It is empty until a controller has stored one.
	DecoySeed, ClusterID string
}

// SetUsers sets the function that returns the current SCRAM users. Until it is called, there are no users.
func (s *Service) SetUsers(current func() Users) { s.source.Store(&current) }

func (s *Service) users() Users {
	if current := s.source.Load(); current != nil {
		return (*current)()
	}
	return Users{}
}

// decoyCache keeps the fake credentials for unknown users, because deriving them reads every real credential.
type decoyCache struct {
	access.DecoyCredentials
	seed  string
	table access.Table[access.Credential]
}

// findCredential returns a user's credential, or a decoy and an empty identity.
func (s *Service) findCredential(users Users, user string, kind access.Mechanism) (access.Credential, identity) {
	seed := users.DecoySeed
	if seed == "" && users.Credentials.Len() == 0 {
		seed = users.ClusterID // the cluster id is public, but there is no user to hide
	}
	seed = cmp.Or(seed, s.secret)
	d := s.decoys.Load()
	if d == nil || d.seed != seed || d.table != users.Credentials {
		d = &decoyCache{access.NewDecoyCredentials(seed, users.Credentials), seed, users.Credentials}
		s.decoys.Store(d)
	}
	decoy := d.Credential(user, kind) // computed for every user, so that timing reveals nothing
	if c, ok := users.Credential(user, kind); ok {
		return c, identity{user: user, stored: kind}
	}
	return decoy, identity{}
}

// nodeCredential is the SCRAM user of this node's static settings.
type nodeCredential struct {
	user, password string

	mu   sync.Mutex
	last access.Credential
}

// credential derives the node's credential with the salt and iterations that clients are
// shown for that name. Other values would reveal that the user exists.
func (n *nodeCredential) credential(saltSource access.Credential) access.Credential {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.last.Iterations != saltSource.Iterations || !bytes.Equal(n.last.Salt, saltSource.Salt) {
		salted, err := saltSource.Mechanism.SaltedPassword(n.password, saltSource.Salt, saltSource.Iterations)
		if err != nil { // a salt that FIPS mode refuses
			return access.Credential{
				Mechanism:  saltSource.Mechanism,
				Iterations: saltSource.Iterations,
				Salt:       saltSource.Salt,
			}
		}
		n.last = access.NewCredential(n.user, saltSource.Mechanism, saltSource.Iterations, saltSource.Salt, salted)
	}
	return n.last
}

// UsersChanged closes each connection that logged in with a deleted SCRAM credential.
func (s *Service) UsersChanged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	users := s.users()
	for w := range s.watched {
		if _, ok := users.Credential(w.id.user, w.id.stored); !ok {
			w.revoke()
		}
	}
}

// watchedConn is a connection to close if its SCRAM user is deleted.
type watchedConn struct {
	id     identity
	revoke func()
}

// watchUser calls revoke if the user is deleted, until stop is called. It fails if the user
// was deleted during the exchange.
func (s *Service) watchUser(id identity, revoke func()) (stop func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.users().Credential(id.user, id.stored); !ok {
		return nil, errUnknownUser
	}
	w := &watchedConn{id, revoke}
	s.watched[w] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watched, w)
	}, nil
}
