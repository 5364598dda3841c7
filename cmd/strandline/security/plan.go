package security

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/admin/authority"
	"strandline/admin/configfile"
	"strandline/internal/textfile"
)

const (
	adminName      = "admin"
	adminMechanism = "SCRAM-SHA-512"
	// NodeName is the certificate subject of every node, so a new node needs no change on the others.
	NodeName = "strandline-node"

	authorityDays = 3650
	maxVoters     = 3

	authorityFile  = "ca/authority.pem" // key and certificate
	clusterFile    = "ca/cluster.properties"
	trustFile      = "ca.pem"
	nodeKeyFile    = "node.pem"
	clientKeyFile  = "client.pem"
	usersFile      = "users.properties"
	serverFile     = "server.properties"
	clientFile     = "client.properties"
	librdkafkaFile = "librdkafka.properties"
)

// file is a file to generate. Its name is relative to the output directory.
type file struct {
	name    string
	content []byte
}

// clusterSetup holds the CA, voters, password and settings that the first `security init` chooses and later runs reuse.
type clusterSetup struct {
	options
	given    settings // those of this run's flags alone
	now      time.Time
	ca       authority.KeyPair
	voters   []node
	password string // the administrator's password
}

// loadSetup completes the options with what an earlier run chose.
func loadSetup(o options, now time.Time) (*clusterSetup, error) {
	s := &clusterSetup{options: o, given: o.settings, now: now}
	s.keys, s.racks = maps.Clone(o.keys), maps.Clone(o.racks)
	if err := s.loadAuthority(); err != nil {
		return nil, err
	}
	if err := s.loadCluster(); err != nil {
		return nil, err
	}
	return s, s.checkRackFlags()
}

// planFiles returns every file, in the order in which to write them.
func (s *clusterSetup) planFiles() ([]file, error) {
	files := []file{
		{authorityFile, s.ca.KeyStore()}, {clusterFile, s.clusterProperties()}, {"ca/" + trustFile, s.ca.Certificate},
	}
	for _, n := range s.nodes {
		more, err := s.nodeFiles(n)
		if err != nil {
			return nil, err
		}
		files = append(files, more...)
	}
	for _, name := range append([]string{adminName}, s.clients...) {
		more, err := s.keyAndTrustStores(name, clientKeyFile, name, nil)
		if err != nil {
			return nil, err
		}
		dir, byPassword := filepath.Join(s.dir, name), name == adminName
		files = append(files, more...)
		files = append(files,
			file{name + "/" + clientFile, s.javaProperties(dir, byPassword)},
			file{name + "/" + librdkafkaFile, s.librdkafkaProperties(dir, byPassword)})
	}
	return files, nil
}

// loadAuthority loads the CA, or creates a CA if there is none. It fails if the CA is missing but the directory already
// has certificates, because a new CA would not match them.
func (s *clusterSetup) loadAuthority() (err error) {
	name := filepath.Join(s.dir, authorityFile)
	store, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		if others, _ := fs.Glob(os.DirFS(s.dir), "*/"+trustFile); len(others) > 0 {
			return fmt.Errorf("%s is missing, but %s exists; put the authority back, or name a new folder", name, others[0])
		}
		s.ca, err = newAuthority(s.now)
		return err
	}
	if err == nil {
		s.ca, err = authority.ParseKeyStore([]byte(store))
	}
	if err != nil && !errors.As(err, new(*fs.PathError)) {
		return fmt.Errorf("%s: %w", name, err)
	}
	return err
}

func newAuthority(now time.Time) (authority.KeyPair, error) {
	return authority.New(authority.CertificateRequest{
		Name:     authority.NamePrefix + rand.Text()[:8],
		Now:      now,
		Lifetime: authorityDays * 24 * time.Hour,
	})
}

func (s *clusterSetup) loadCluster() error {
	name := filepath.Join(s.dir, clusterFile)
	values, _, err := configfile.ReadClientProperties(name)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(s.dir, adminName)); err == nil {
			return fmt.Errorf("%s is missing; put it back, or name a new folder", name)
		}
		if len(s.nodes) == 0 {
			s.nodes = []node{{id: 1, hosts: []string{"localhost"}, port: defaultPort}}
		}
		s.voters, s.password = pickVoters(s.nodes, s.racks), rand.Text()
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.password = values["admin.password"]
	for text := range strings.SplitSeq(values["voters"], ",") {
		n, ok := parseNode(text)
		if !ok || s.password == "" {
			return fmt.Errorf("%s: want the lines voters=ID=HOST:PORT,... and admin.password=PASSWORD", name)
		}
		s.voters = append(s.voters, n)
	}
	if err := s.reuseSettings(values); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// pickVoters takes the first node of each rack, and further nodes if there are too few racks. It keeps their order.
func pickVoters(nodes []node, racks map[int]string) []node {
	var firstOfRack, others []int
	seen := map[string]bool{}
	for _, n := range nodes {
		if seen[racks[n.id]] {
			others = append(others, n.id)
		} else {
			firstOfRack = append(firstOfRack, n.id)
		}
		seen[racks[n.id]] = true
	}
	picked := slices.Concat(firstOfRack, others)[:min(len(nodes), maxVoters)]
	return slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return !slices.Contains(picked, n.id) })
}

func (s *clusterSetup) nodeFiles(n node) ([]file, error) {
	voter := slices.IndexFunc(s.voters, func(v node) bool { return v.id == n.id })
	if voter >= 0 && s.voters[voter].address(loginPort) != n.address(loginPort) {
		return nil, fmt.Errorf("%s has node %d at %s, not at %s; give that address, or name a new folder",
			filepath.Join(s.dir, clusterFile), n.id, s.voters[voter].address(loginPort), n.address(loginPort))
	}
	properties := s.serverProperties(n, voter >= 0, cmp.Or(s.nodeDir, filepath.Join(s.dir, n.folder())))
	if err := s.checkServerProperties(n, properties); err != nil {
		return nil, err
	}
	files, err := s.keyAndTrustStores(n.folder(), nodeKeyFile, NodeName, n.certificateHosts())
	return append(files,
		file{n.folder() + "/" + usersFile, s.initialUsers()},
		file{n.folder() + "/" + serverFile, properties},
	), err
}

// certificateHosts adds the loopback names, because the admin listener binds to loopback.
func (n node) certificateHosts() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(n.hosts, []string{"localhost", "127.0.0.1"}))))
}

func (s *clusterSetup) initialUsers() []byte { return []byte(adminName + "=" + s.password + "\n") }

// keyAndTrustStores returns the trust store and key store files for a node or client directory. It fails if an existing
// key store is invalid, has expired, or does not cover hosts.
func (s *clusterSetup) keyAndTrustStores(folder, keyFile, name string, hosts []string) ([]file, error) {
	path := filepath.Join(s.dir, folder, keyFile)
	if store, err := textfile.Read(path); err == nil {
		kept, err := tls.X509KeyPair([]byte(store), []byte(store))
		if err == nil && s.now.After(kept.Leaf.NotAfter) {
			err = errors.New("the certificate has expired")
		}
		for _, host := range hosts {
			if err == nil && !slices.Contains(kept.Leaf.DNSNames, host) && kept.Leaf.VerifyHostname(host) != nil {
				err = errors.New("the certificate lacks the name " + host)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file to get a new one", path, err)
		}
	}
	store, err := s.newKeyStore(name, hosts)
	return []file{{folder + "/" + trustFile, s.ca.Certificate}, {folder + "/" + keyFile, store}}, err
}

func (s *clusterSetup) newKeyStore(name string, hosts []string) ([]byte, error) {
	lifetime, err := s.lifetime()
	if err != nil {
		return nil, err
	}
	pair, err := s.ca.Issue(authority.CertificateRequest{Name: name, Hosts: hosts, Now: s.now, Lifetime: lifetime})
	return pair.KeyStore(), err
}

// lifetime is that of a new certificate. It ends with the authority at the latest, because a later date would promise
// time in which nobody accepts the certificate.
func (s *clusterSetup) lifetime() (time.Duration, error) {
	ca, err := tls.X509KeyPair(s.ca.Certificate, s.ca.Key)
	if err != nil {
		return 0, err
	}
	left := ca.Leaf.NotAfter.Sub(s.now)
	if left <= 0 {
		return 0, fmt.Errorf("the authority expired on %s, so the cluster needs a new one",
			ca.Leaf.NotAfter.Format(time.DateOnly))
	}
	return min(left, time.Duration(s.days)*24*time.Hour), nil
}

// voterList returns the voters' addresses for the given listener, separated by commas. If idSeparator is not empty,
// each address is prefixed with the node id and idSeparator, as in 1@host:9093.
func (s *clusterSetup) voterList(listener int, idSeparator string) string {
	var list []string
	for _, n := range s.voters {
		address := n.address(listener)
		if idSeparator != "" {
			address = strconv.Itoa(n.id) + idSeparator + address
		}
		list = append(list, address)
	}
	return strings.Join(list, ",")
}
