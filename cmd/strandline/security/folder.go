package security

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"path"
	"time"

	"strandline/admin/authority"
)

const passwordFile = "password"

// Folder holds the files of an authority, a node or a client by their names. Its certificates last as long as their
// authority.
type Folder map[string][]byte

// Site describes a cluster whose nodes share one folder, and get their ids and addresses from elsewhere.
type Site struct {
	Hosts []string // the nodes' names; clients connect to the first
	Dir   string   // where each node and client finds its folder
}

// NewAuthority makes an authority and the administrator's password.
func NewAuthority(now time.Time) (Folder, error) {
	ca, err := newAuthority(now)
	return Folder{
		path.Base(authorityFile): ca.KeyStore(), trustFile: ca.Certificate, passwordFile: []byte(rand.Text()),
	}, err
}

// IssueNodes returns the nodes' folder. f must come from NewAuthority.
func (f Folder) IssueNodes(site Site, now time.Time) (Folder, error) {
	s, err := f.setup(site, now)
	if err != nil {
		return nil, err
	}
	store, err := s.newKeyStore(nodeName, s.voters[0].certificateHosts())
	return Folder{
		trustFile:   s.ca.Certificate,
		nodeKeyFile: store,
		usersFile:   s.initialUsers(),
		serverFile:  s.serverProperties(s.voters[0], true, site.Dir),
	}, err
}

// IssueClient returns the folder of User:CN=name. f must come from NewAuthority.
//
// The administrator gets its password too, but logs in by certificate. A cluster that has users already never learns
// that password.
func (f Folder) IssueClient(name string, site Site, now time.Time) (Folder, error) {
	s, err := f.setup(site, now)
	if err != nil {
		return nil, err
	}
	store, err := s.newKeyStore(name, nil)
	client := Folder{
		trustFile:      s.ca.Certificate,
		clientKeyFile:  store,
		clientFile:     s.javaProperties(site.Dir, false),
		librdkafkaFile: s.librdkafkaProperties(site.Dir, false),
	}
	if name == adminName {
		client[passwordFile] = f[passwordFile]
	}
	return client, err
}

func (f Folder) setup(site Site, now time.Time) (*clusterSetup, error) {
	ca, err := authority.ParseKeyStore(f[path.Base(authorityFile)])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path.Base(authorityFile), err)
	}
	if len(f[passwordFile]) == 0 {
		return nil, errors.New("the administrator's password is missing")
	}
	return &clusterSetup{
		options:  options{days: authorityDays},
		now:      now,
		ca:       ca,
		voters:   []node{site.node()},
		password: string(f[passwordFile]),
	}, nil
}

func (s Site) node() node { return node{hosts: s.Hosts, port: defaultPort} }

// Trusts reports whether f trusts the authority of other.
func (f Folder) Trusts(other Folder) bool {
	return len(other[trustFile]) > 0 && bytes.Contains(f[trustFile], other[trustFile])
}

// NodeNames returns the DNS names in the certificate of a node's folder. A damaged one has none.
func (f Folder) NodeNames() []string {
	pair, err := tls.X509KeyPair(f[nodeKeyFile], f[nodeKeyFile])
	if err != nil {
		return nil
	}
	return pair.Leaf.DNSNames
}

// ConnectsTo reports whether a client's folder has a key, and leads to that site.
func (f Folder) ConnectsTo(site Site) bool {
	_, err := tls.X509KeyPair(f[clientKeyFile], f[clientKeyFile])
	return err == nil && bytes.Contains(f[clientFile], []byte("="+site.node().address(certificatePort)))
}
