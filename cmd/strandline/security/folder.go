package security

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"strandline/admin/authority"
	"strandline/internal/textfile"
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

// IssueNodes returns the nodes' folder with a new certificate. It keeps the other files of their former folder, which
// the user may have changed, as by trusting a second authority. f must come from NewAuthority.
func (f Folder) IssueNodes(site Site, former Folder, now time.Time) (Folder, error) {
	s, err := f.setup(site, now)
	if err != nil {
		return nil, err
	}
	store, err := s.newKeyStore(NodeName, s.voters[0].certificateHosts())
	nodes := Folder{
		trustFile:  s.ca.Certificate,
		usersFile:  s.initialUsers(),
		serverFile: s.serverProperties(s.voters[0], true, site.Dir),
	}
	maps.Copy(nodes, former)
	nodes[nodeKeyFile] = store
	return nodes, err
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

// IsOfNode reports whether f has a node's settings.
func (f Folder) IsOfNode() bool { return len(f[serverFile]) > 0 }

// Authorities returns the certificates that f trusts.
func (f Folder) Authorities() string { return Certificates(f[trustFile]) }

// Certificates returns the certificates of a PEM file, without any key or other text.
func Certificates(file []byte) string {
	var text strings.Builder
	for block, rest := pem.Decode([]byte(textfile.Text(file))); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			text.Write(pem.EncodeToMemory(block))
		}
	}
	return text.String()
}

// NodeNames returns the names and addresses in the certificate of a node's folder. A damaged one has none.
func (f Folder) NodeNames() []string {
	pair, err := tls.X509KeyPair(f[nodeKeyFile], f[nodeKeyFile])
	if err != nil {
		return nil
	}
	names := pair.Leaf.DNSNames
	for _, address := range pair.Leaf.IPAddresses {
		names = append(names, address.String())
	}
	return names
}

// HasIssued reports whether f holds the authority that signed the certificate of a node's folder.
func (f Folder) HasIssued(nodes Folder) bool {
	store := f[path.Base(authorityFile)]
	ca, caErr := tls.X509KeyPair(store, store)
	node, nodeErr := tls.X509KeyPair(nodes[nodeKeyFile], nodes[nodeKeyFile])
	return caErr == nil && nodeErr == nil && node.Leaf.CheckSignatureFrom(ca.Leaf) == nil
}

// ConnectsTo reports whether a client's folder has a key, and leads to that site.
func (f Folder) ConnectsTo(site Site) bool {
	_, err := tls.X509KeyPair(f[clientKeyFile], f[clientKeyFile])
	return err == nil && bytes.Contains(f[clientFile], []byte("="+site.node().address(certificatePort)))
}
