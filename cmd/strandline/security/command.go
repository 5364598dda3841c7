package security

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/usage"
)

const initHelp = `Write a certificate authority, and the files of each node, of the administrator and of
clients, to DIR (default: security). No file is ever overwritten. Run it again to add a
node or a client, or to replace a certificate whose file you have removed.

  ca/        the authority's key and the administrator's password; keep it off the nodes
  node-ID/   server.properties and certificates; copy it to that node
  admin/     client.properties of the super user, for --command-config and Kafka's tools
  NAME/      the same for --client NAME, which is User:CN=NAME and has no rights yet

A node listens on three ports, from 9092 on: for logins with a password, for the
controller, and for nodes and clients with a certificate. The first run picks three
voters, from different racks if it can, and later runs keep them. Without --node, the first
run sets up one node on localhost.
The admin listener is at https://127.0.0.1:9644, and moves with the first port.

--store, --rack, --data-dir, --expose-admin and --set make each node's server.properties
complete. With a store, it also backs up compacted topics, and lets you undo a deletion for a
day. No flag takes a secret: give the nodes those in their environment. ca/cluster.properties
keeps these choices and --node-dir, so a later run needs only --node and any --rack. Nodes
that share a machine get --data-dir/node-ID. --set adds to super.users, node.principals and
admin.principals, and refuses the keys on which the logins, certificates and ACLs depend.

Only their owner can read the files. A node's folder also holds the administrator's first
password. A client's folder also has librdkafka.properties, for kcat -F. The properties
hold absolute paths, so adjust them if you move a folder.`

const initExample = `  strandline security init --node 1=kafka1.example.com --node 2=kafka2.example.com --node 3=kafka3.example.com,10.0.0.3
  strandline security init --node 1=kafka1.example.com --node-dir /etc/strandline --data-dir /var/lib/strandline \
    --store s3://my-bucket/my-prefix --set remote.store.region=us-east-1 --set log.retention.ms=30d
  strandline security init --client billing`

func Command() *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:   "security",
		Short: "Write the certificates and settings of a secure cluster",
	})
	cmd.AddCommand(newInitCommand(), newFetchCommand(), newAgreeCommand())
	return cmd
}

func newInitCommand() *cobra.Command {
	var o options
	var nodes []string
	var given settingFlags
	cmd := &cobra.Command{
		Use:     "init [DIR]",
		Short:   "Write a CA, certificates, node files and client files",
		Long:    initHelp,
		Example: initExample,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.applyArgs(args, nodes); err != nil {
				return err
			}
			var err error
			if o.settings, err = given.parse(cmd.Flags()); err != nil {
				return err
			}
			setup, err := loadSetup(o, time.Now())
			if err != nil {
				return err
			}
			files, err := setup.planFiles()
			if err != nil {
				return err
			}
			written, err := createMissingFiles(o.dir, files)
			for _, name := range written {
				fmt.Fprintln(cmd.OutOrStdout(), "wrote", name)
			}
			if err != nil {
				return err
			}
			for _, reading := range given.unitReadings() {
				fmt.Fprintln(cmd.ErrOrStderr(), reading)
			}
			for _, warning := range setup.warnings() {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), setup.nextStepsText(len(written)))
			return err
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(
		&nodes,
		"node",
		nil,
		"`ID=HOST[:PORT][,NAME...]`: a node, the host that it advertises, its first port, and further names or addresses for its certificate; repeatable",
	)
	f.StringArrayVar(&o.clients, "client", nil, "`NAME` of a client that logs in with a certificate; repeatable")
	f.StringVar(&o.nodeDir, "node-dir", "",
		"the `PATH` that each node's folder will have on its machine (default: where it is written)")
	f.IntVar(&o.days, "days", 730, "how long certificates last; none outlasts the authority, which lasts 3650")
	given.addTo(f)
	return cmd
}

// options holds the validated arguments of `security init`.
type options struct {
	dir, nodeDir string // absolute
	nodes        []node
	clients      []string
	days         int
	settings
}

// node is one --node flag.
type node struct {
	id    int
	hosts []string // the first is advertised
	port  int
}

// The port offsets of a node's listeners, relative to its first port.
const (
	loginPort = iota
	controllerPort
	certificatePort
)

const defaultPort, defaultAdminPort = 9092, 9644

func (n node) address(portOffset int) string {
	return net.JoinHostPort(n.hosts[0], strconv.Itoa(n.port+portOffset))
}

func (n node) folder() string { return "node-" + strconv.Itoa(n.id) }

var (
	hostName   = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$`)
	clientName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)
	// reservedNamePattern matches the names that no client may have. It ignores case, as some file systems do.
	reservedNamePattern = regexp.MustCompile(`(?i)^(ca|node-\d+|` + adminName + `|` + NodeName + `)$`)
)

func (o *options) applyArgs(args, nodes []string) (err error) {
	if len(args) > 1 || slices.Contains(args, "") {
		return usage.Errorf("want at most one folder; give each node with --node ID=HOST")
	}
	if o.dir, err = filepath.Abs(append(args, "security")[0]); err != nil {
		return err
	}
	if o.nodeDir != "" && !filepath.IsAbs(o.nodeDir) {
		return usage.Errorf("--node-dir %s: want an absolute path", output.ShellQuote(o.nodeDir))
	}
	if o.days < 1 || o.days > authorityDays {
		return usage.Errorf("--days %d: want 1 to %d", o.days, authorityDays)
	}
	for _, name := range o.clients {
		if !clientName.MatchString(name) || reservedNamePattern.MatchString(name) {
			return usage.Errorf("--client %s: want up to 64 letters, digits and . _ @ -, other than ca, %s, %s and node-ID",
				output.ShellQuote(name), adminName, NodeName)
		}
	}
	for _, text := range nodes {
		n, ok := parseNode(text)
		if !ok {
			return usage.Errorf("--node %s: want ID=HOST[:PORT][,NAME...], as in 1=kafka1.example.com,10.0.0.1",
				output.ShellQuote(text))
		}
		for _, other := range o.nodes {
			if other.id == n.id ||
				(other.hosts[0] == n.hosts[0] && max(other.port-n.port, n.port-other.port) <= certificatePort) {
				return usage.Errorf(
					"--node %s: node %d has the same id or ports; each node needs three ports, as in 1=localhost:9092 and 2=localhost:9095",
					text,
					other.id,
				)
			}
		}
		o.nodes = append(o.nodes, n)
	}
	return nil
}

func parseNode(text string) (node, bool) {
	number, hosts, _ := strings.Cut(text, "=")
	id, err := strconv.ParseUint(number, 10, 31)
	n := node{id: int(id), hosts: strings.Split(hosts, ","), port: defaultPort}
	if host, port, err := net.SplitHostPort(n.hosts[0]); err == nil {
		n.hosts[0] = host
		n.port, _ = strconv.Atoi(port) // an invalid port parses as 0, which is rejected below
	}
	invalid := func(host string) bool {
		ip := net.ParseIP(host)
		return ip.IsUnspecified() || (ip == nil && !hostName.MatchString(host))
	}
	return n, err == nil && n.port > 0 && n.port+defaultAdminPort-defaultPort <= 65535 &&
		!slices.ContainsFunc(n.hosts, invalid) && n.hosts[0][0] != '*'
}

func (o options) nextStepsText(filesWritten int) string {
	if filesWritten == 0 {
		return "every file exists already; nothing was changed\n"
	}
	if len(o.nodes) == 0 {
		return "" // a later run for clients leaves no node to start
	}
	server := filepath.Join(o.dir, "node-ID")
	if o.nodeDir != "" {
		server = o.nodeDir
	}
	backup, check := "For a backup, first add remote.store.url to that file.\n", "cluster status"
	if o.hasStore() {
		backup, check = "If the store needs credentials, first put them into each node's environment.\n", "doctor"
	}
	return fmt.Sprintf(
		"\nPut each node's folder at %s on its machine, and start it there:\n  strandline server --config %s\n"+
			"%sThen, as the administrator:\n  strandline %s --command-config %s\n"+
			"The banner names each node's console. Let your browser trust %s, and log in as %s with the password in %s.\n",
		server,
		output.ShellQuote(filepath.Join(server, serverFile)),
		backup,
		check,
		output.ShellQuote(filepath.Join(o.dir, adminName, clientFile)),
		filepath.Join(o.dir, "ca", trustFile),
		adminName,
		filepath.Join(o.dir, clusterFile),
	)
}
