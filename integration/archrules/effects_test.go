package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These patterns match the names that usesOf returns.
const (
	usesFiles = `os\.(Open\w*|Create\w*|Read(File|Dir|link)|WriteFile|Stat|Lstat|Mkdir\w*|Remove\w*|Rename|Link|Symlink|Truncate|Ch\w+|DirFS|CopyFS)|` +
		`path/filepath\.(Walk\w*|Glob|EvalSymlinks)|(syscall|.*/unix)\.Open\w*|.*/internal/textfile\.Read`
	usesDisk      = `.*/internal/disk\.(FS|OS)`
	usesSockets   = `(net|crypto/tls)\.(Dial\w*|Listen(Config|Packet|TCP|UDP|Unix)?)|net/http\.(Client|DefaultClient|\w*Transport|Server|Get|Head|Post\w*|ListenAndServe\w*)`
	usesClock     = `time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)|context\.With(Timeout|Deadline)\w*|.*/internal/chans\.Sleep`
	usesGoroutine = `go`
)

// pure lists the packages that do no I/O, read no clock, take no lock and start no goroutine.
var pure = []string{
	"internal/backoff", "internal/cluster", "internal/finding", "internal/jaas", "internal/metaprops",
	"internal/errkind", "internal/hold", "internal/quantity", "internal/radix", "internal/varint",
	"metadata/access", "metadata/catalog", "metadata/command", "metadata/controller", "metadata/image",
	"internal/event", "internal/expiry", "metadata/clocks",
	"metadata/handover",
	"metadata/force", "metadata/longestlog", "metadata/moves", "metadata/placement", "metadata/request", "metadata/watch",
	"broker/group", "broker/group/classic", "broker/group/consumer", "broker/group/roster", "broker/group/share",
	"broker/group/streams", "broker/queue", "broker/txn", "broker/bucket/zone", "broker/extension",
	"broker/storage/leaderepoch", "broker/storage/producerstate", "broker/storage/recordbatch",
	"broker/storage/retention", "tiering/restoreddisks/rules", "broker/security/membership",
	"schema/registry", "admin/authority", "admin/doctor", "admin/report", "admin/units", "table/rules", "table/columns",
	"admin/eventtext", "admin/search", "internal/keyhash",
}

// effects holds the claims of docs/architecture.md and the doc.go files that the import
// table cannot. A row names either the only packages that do a thing, or some that never do.
var effects = []struct {
	does, uses  string
	only, never []string
	exempt      string // matches the layers that the row does not cover
}{
	{
		does: "has an effect, though it is pure", never: pure,
		uses: strings.Join([]string{
			`(os|os/exec|syscall|.*/unix|.*/internal/(disk|peer))\.\w+|net\.Conn|sync\.(RW)?Mutex`,
			usesFiles, usesSockets, usesClock, usesGoroutine,
		}, "|"),
	},
	{
		does: "reaches files without internal/disk", uses: usesFiles,
		only: []string{
			"internal/disk",
			// These read what an operator supplies: settings, keys and certificates.
			"internal/textfile", "internal/keystore", "broker/security/sasl", "broker/security/clientauth",
			"tiering/objstore/awschain", "tiering/objstore/httpstore", "admin/configfile",
			// This makes links, before the node opens its directories.
			"admin/datadirs",
			// This reads the cgroup's limit.
			"internal/background",
			// These signal to a supervisor or a test.
			"server/ready", "server/serve",
			// These run in the command line or in tests.
			"cmd/strandline", "cmd/strandline/acl", "cmd/strandline/group", "cmd/strandline/kubernetes",
			"cmd/strandline/schema", "cmd/strandline/security", "cmd/strandline/server", "cmd/strandline/tier",
			"cmd/strandline/topic", "cmd/strandline/user",
			"tiering/move", "tiering/objstore/objstoretest", "table", "strandlinetest",
		},
	},
	{
		does: "opens files", uses: usesDisk,
		never: []string{
			"broker/api", "broker/partition", "broker/server", "broker/wire", "tiering/archive", "tiering/compaction",
			"tiering/remotelog",
		},
	},
	{
		does: "opens sockets", uses: usesSockets,
		only: []string{
			"internal/peer", "server/admin", "broker/server", "broker/security/sasl", "broker/security/clientauth",
			"schema/registryclient", "server/httpauth/sso",
			"tiering/objstore/minio", "tiering/objstore/objstoretest", "tiering/objstore/s3", "tiering/objstore/httpstore",
			"tiering/objstore/gcs",
			"internal/hostdial", "admin/client", "cmd/strandline/kubernetes", "table", "table/warehouse",
		},
	},
	{
		does: "names Kafka's error codes", uses: `.*/kerr\.\w+`, exempt: `^(cmd|admin|server)/`,
		only: []string{
			"broker/api", "broker/mirror/fetcher", "broker/mirrorcoord", "broker/replication", "broker/security/clientauth",
			"broker/server", "table/copier", "table/source",
		},
	},
	{
		does: "names a driver of the object store", uses: `.*/tiering/objstore/(s3|minio|gcs|azure|file|mem)\.\w+`,
		only: []string{"tiering/objstore/drivers"},
	},
	{
		does: "defines commands or uses the terminal",
		uses: `.*/(cobra|pflag)\.\w+|(os|.*/admin/output)\.(Std(in|out|err)|Print\w*)`,
		never: []string{
			"admin/acl", "admin/cluster", "admin/consume", "admin/group", "admin/produce", "admin/quota", "admin/tier",
			"admin/erase", "admin/topic", "admin/txn", "admin/user",
		},
	},
	{
		does: "uses a double outside a test",
		uses: `.*/(bundletest|disktest|expirytest|fieldtest|inventorytest|journaltest|pacetest|tiertest|objstoretest|usagetest|faultstore)\.\w+`,
	},
	{does: "uses the catalog's double", uses: `.*/catalogtest\.\w+`, only: []string{"tiering/archive/tiertest"}},
	{
		does: "reads the clock", uses: usesClock,
		never: []string{"broker/fetchsession", "broker/storage/cleaner", "schema/format"},
	},
	{
		does: "reads the environment", uses: `os\.(Getenv|LookupEnv|Environ|ExpandEnv|Args)`,
		never: []string{"metadata/config"},
	},
	{does: "imports a package of this project", uses: module + `.*`, never: []string{"internal/cluster"}},
}

// usesOf returns the imported names that a Go file uses, such as "net/http.Get". It adds
// "go" for a go statement or a call of a method Go, as sync.WaitGroup has one.
func usesOf(t *testing.T, source string) (uses []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	require.NoError(t, err)
	imported := map[string]string{}
	for _, i := range file.Imports {
		full, _ := strconv.Unquote(i.Path.Value)
		name := path.Base(full)
		if i.Name != nil {
			name = i.Name.Name
		}
		imported[name] = full
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			uses = append(uses, usesGoroutine)
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && imported[x.Name] != "" {
				uses = append(uses, imported[x.Name]+"."+n.Sel.Name)
			} else if n.Sel.Name == "Go" {
				uses = append(uses, usesGoroutine)
			}
		}
		return true
	})
	return uses
}

// productUses returns, for each package of the product, the names that it uses and a
// file that uses each.
func productUses(t *testing.T) map[string]map[string]string {
	t.Helper()
	packages := map[string]map[string]string{}
	for _, f := range sources(t) {
		if strings.HasSuffix(f.name, "_test.go") || strings.HasPrefix(f.pkg, "integration/") {
			continue
		}
		if packages[f.pkg] == nil {
			packages[f.pkg] = map[string]string{}
		}
		for _, use := range usesOf(t, read(t, f)) {
			packages[f.pkg][use] = f.name
		}
	}
	return packages
}

func TestEffectsFollowTheTable(t *testing.T) {
	packages := productUses(t)
	for _, rule := range effects {
		for _, pkg := range slices.Concat(rule.only, rule.never) {
			if packages[pkg] == nil {
				t.Errorf("%s is in the row %q, and is no package", pkg, rule.does)
			}
		}
		matches := regexp.MustCompile(`^(` + rule.uses + `)$`).MatchString
		for pkg, uses := range packages {
			if (rule.exempt != "" && regexp.MustCompile(rule.exempt).MatchString(pkg)) ||
				(rule.never != nil && !slices.Contains(rule.never, pkg)) {
				continue
			}
			names := slices.Sorted(maps.Keys(uses))
			switch i, listed := slices.IndexFunc(names, matches), slices.Contains(rule.only, pkg); {
			case i >= 0 && !listed:
				t.Errorf("%s/%s %s: %s", pkg, uses[names[i]], rule.does, names[i])
			case i < 0 && listed:
				t.Errorf("%s no longer %s: remove it from that row", pkg, rule.does)
			}
		}
	}
}

// noGoroutines matches the usual ways in which a doc.go says that its package has none.
var noGoroutines = regexp.MustCompile(`Goroutines:?[\s/]+[nN]one[.,]|starts[\s/]+no[\s/]+goroutine`)

func TestPackagesThatClaimNoGoroutinesStartNone(t *testing.T) {
	packages, claims := productUses(t), 0
	for _, f := range sources(t) {
		if f.name != "doc.go" || !noGoroutines.MatchString(read(t, f)) {
			continue
		}
		claims++
		if file := packages[f.pkg][usesGoroutine]; file != "" {
			t.Errorf("%s/%s starts a goroutine, and doc.go says that the package has none", f.pkg, file)
		}
	}
	require.Greater(t, claims, 10)
}

func TestUsesAreFound(t *testing.T) {
	require.Equal(t, []string{"net/http.Get", "go", "time.Now", "go"}, usesOf(t, `package p
import ("net/http"; clock "time")
// os.Open
func f() { http.Get("os.Open"); go clock.Now(); s.workers.Go(f); s.Now() }
`))
}
