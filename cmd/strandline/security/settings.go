package security

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/metadata/config"
)

const storeKey = "remote.store.url"

// settings are the choices that make a node's file complete.
type settings struct {
	keys        map[string]string // the same on all nodes: --set and --store
	racks       map[int]string
	dataDir     string
	exposeAdmin bool
}

func (s settings) hasStore() bool { return s.keys[storeKey] != "" }

func (s settings) isEmpty() bool {
	return len(s.keys)+len(s.racks) == 0 && s.dataDir == "" && !s.exposeAdmin
}

// settingFlags holds the flags behind settings.
type settingFlags struct {
	store, dataDir string
	racks, sets    []string
	exposeAdmin    bool
}

func (f *settingFlags) addTo(flags *pflag.FlagSet) {
	flags.StringVar(&f.store, "store", "", "the `URL` of the object store, as in s3://BUCKET/PREFIX")
	flags.StringArrayVar(&f.racks, "rack", nil, "`ID=NAME`: a node's rack or zone; give one for each node")
	flags.StringVar(&f.dataDir, "data-dir", "", "the `PATH` on each machine that gets the logs, metadata and cache")
	flags.BoolVar(&f.exposeAdmin, "expose-admin", false,
		"let other machines reach the admin listener, for metrics and the console; both need a login")
	flags.StringArrayVar(&f.sets, "set", nil,
		"`KEY=VALUE` for every node, but no secret; times and sizes may have units, as in 30d; repeatable")
}

func (f *settingFlags) parse(flags *pflag.FlagSet) (settings, error) {
	s := settings{keys: map[string]string{}, racks: map[int]string{}, dataDir: f.dataDir, exposeAdmin: f.exposeAdmin}
	// An unset variable of the shell must not give a cluster without a backup, or with its data in another place.
	for _, name := range []string{"store", "data-dir", "node-dir"} {
		if flag := flags.Lookup(name); flag.Changed && strings.TrimSpace(flag.Value.String()) == "" {
			return s, usage.Errorf("--%s is empty; give it a value, or leave the flag out", name)
		}
	}
	if s.dataDir != "" && (!filepath.IsAbs(s.dataDir) || strings.Contains(s.dataDir, ",")) {
		return s, usage.Errorf("--data-dir %s: want one absolute path", output.ShellQuote(s.dataDir))
	}
	for _, text := range f.racks {
		number, name, _ := strings.Cut(text, "=")
		id, err := strconv.ParseUint(number, 10, 31)
		name = strings.TrimSpace(name)
		if err != nil || name == "" || strings.ContainsAny(name, ",=") || s.racks[int(id)] != "" {
			return s, usage.Errorf(
				"--rack %s: want ID=NAME once for each node, as in --rack 1=us-east-1a --rack 2=us-east-1b",
				output.ShellQuote(text),
			)
		}
		s.racks[int(id)] = name
	}
	sets := f.sets
	if f.store != "" {
		sets = append([]string{storeKey + "=" + f.store}, sets...)
	}
	for _, text := range sets {
		key, value, err := parseSet(text)
		if err != nil {
			return s, usage.Errorf("%v", err)
		}
		if earlier, set := s.keys[key]; set && earlier != value {
			return s, usage.Errorf("%s is given twice, with different values", key)
		}
		s.keys[key] = value
	}
	return s, nil
}

// unitReadings says what each --set with a unit means.
func (f *settingFlags) unitReadings() []string {
	var sets []string
	for _, text := range f.sets {
		key, value, _ := strings.Cut(text, "=")
		sets = append(sets, strings.ToLower(strings.TrimSpace(key))+"="+value)
	}
	return topic.UnitReadings(sets)
}

// flagOfKey has the keys that differ between nodes or follow from their list, with the flag that sets them.
var flagOfKey = map[string]string{
	"node.id": "--node", "broker.id": "--node", "process.roles": "--node", "listeners": "--node",
	"advertised.listeners": "--node", "controller.quorum.voters": "--node", "broker.rack": "--rack",
}

// fixedKeys tie a node's file to the certificates, the administrator and the client files, or enforce the ACLs.
var fixedKeys = []string{
	"listener.security.protocol.map", "inter.broker.listener.name", "controller.listener.names",
	"ssl.keystore.type", "ssl.keystore.location", "ssl.truststore.type", "ssl.truststore.location",
	"listener.name.internal.ssl.client.auth", "listener.name.controller.ssl.client.auth",
	"sasl.scram.initial.users.file", "authorizer.class.name",
}

// principalKeys are lists to which --set adds. Replacing them would lock out the administrator or the nodes.
var principalKeys = []string{"super.users", "node.principals", "admin.principals"}

// adminListenerKeys may be replaced, with a warning.
var adminListenerKeys = []string{"admin.listeners", "listener.name.admin.ssl.client.auth"}

var (
	keyName = regexp.MustCompile(`^[a-z][a-z0-9._-]*$`)
	// placeholder matches a reference to a secret, which the node fills in from its config.providers.
	placeholder = regexp.MustCompile(`^\$\{[^{}]+\}$`)
)

// parseSet reads one --set. Its errors never show the value, which may be a secret.
func parseSet(text string) (key, value string, err error) {
	key, value, found := strings.Cut(text, "=")
	key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
	switch {
	case !found || !keyName.MatchString(key):
		return "", "", errors.New("--set: want KEY=VALUE")
	case key == storeKey && value == "":
		return "", "", fmt.Errorf("--set %s: the value is empty; give a URL, or leave the key out", key)
	case flagOfKey[key] != "":
		return "", "", fmt.Errorf("--set %s: that key comes from %s", key, flagOfKey[key])
	case slices.Contains(fixedKeys, key):
		return "", "", fmt.Errorf("--set %s: the logins, certificates and ACLs of these files depend on that key; "+
			"to change it anyway, edit each server.properties afterwards", key)
	case key == "sasl.enabled.mechanisms" && !strings.Contains(strings.ToUpper(value), adminMechanism):
		return "", "", fmt.Errorf("--set %s: include %s, with which the administrator logs in", key, adminMechanism)
	case isSecret(key, value):
		return "", "", fmt.Errorf(
			"%s: no flag takes a secret, because the shell's history and the list of processes would show it; "+
				"give it to each node in its environment, as the package does from /etc/strandline/environment", key)
	}
	value, err = usage.ConfigValue(key, value)
	return key, value, err
}

func isSecret(key, value string) bool {
	if placeholder.MatchString(value) {
		return false
	}
	url := value
	if !strings.HasPrefix(key, "remote.") { // a store's query may hold a signature
		url, _, _ = strings.Cut(value, "?")
	}
	if strings.Contains(url, "://") && config.RedactURL(url) != url {
		return true
	}
	// A listener's key ends in the name of the general one.
	return slices.ContainsFunc(config.BrokerKeys(), func(k config.Key) bool {
		return k.Type == config.Password && (key == k.Name || strings.HasSuffix(key, "."+k.Name))
	})
}

// The names under which ca/cluster.properties keeps the settings.
const (
	savedNodeDir     = "node.dir"
	savedDataDir     = "data.dir"
	savedExposeAdmin = "expose.admin"
	savedRackPrefix  = "rack."
	savedKeyPrefix   = "set."
)

// savedSettings returns the lines from which reuseSettings restores the settings.
func (s *clusterSetup) savedSettings() string {
	if s.isEmpty() {
		return ""
	}
	saved := map[string]string{
		savedNodeDir:     s.nodeDir,
		savedDataDir:     s.dataDir,
		savedExposeAdmin: strconv.FormatBool(s.exposeAdmin),
	}
	for id, name := range s.racks {
		saved[savedRackPrefix+strconv.Itoa(id)] = name
	}
	return propertyLines("", saved) + propertyLines(savedKeyPrefix, s.keys)
}

// reuseSettings adds the first run's settings. A later node may have other directories. Other keys are refused, because
// the nodes' files would then disagree.
func (s *clusterSetup) reuseSettings(saved map[string]string) error {
	const remedy = "no file is overwritten, so add the line %s to this file, and change each node's server.properties"
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		if first, set := saved[savedKeyPrefix+key]; !set || first != s.keys[key] {
			return fmt.Errorf("the first run did not give %s that value; "+remedy, key,
				savedKeyPrefix+key+"="+escaped(s.keys[key]))
		}
	}
	if s.exposeAdmin && saved[savedExposeAdmin] != "true" {
		return fmt.Errorf("the first run had no --expose-admin; "+remedy, savedExposeAdmin+"=true")
	}
	s.exposeAdmin = saved[savedExposeAdmin] == "true"
	s.nodeDir = cmp.Or(s.nodeDir, saved[savedNodeDir])
	s.dataDir = cmp.Or(s.dataDir, saved[savedDataDir])
	for name, value := range saved {
		if key, ok := strings.CutPrefix(name, savedKeyPrefix); ok {
			s.keys[key] = value
		}
		if number, ok := strings.CutPrefix(name, savedRackPrefix); ok {
			id, err := strconv.Atoi(number)
			if err != nil {
				return fmt.Errorf("want %sID=NAME in place of %s", savedRackPrefix, name)
			}
			s.racks[id] = cmp.Or(s.racks[id], value)
		}
	}
	return nil
}

// checkRackFlags refuses a --rack that would have no effect.
func (s *clusterSetup) checkRackFlags() error {
	for _, id := range slices.Sorted(maps.Keys(s.given.racks)) {
		if !slices.ContainsFunc(s.nodes, func(n node) bool { return n.id == id }) {
			return usage.Errorf("--rack %d: there is no --node %[1]d", id)
		}
	}
	return nil
}

// warnings names the risks of this run's --set.
func (s *clusterSetup) warnings() (all []string) {
	for _, key := range adminListenerKeys {
		if _, set := s.given.keys[key]; set {
			all = append(all, "--set "+key+" replaces a setting on which the console and the login for metrics depend; "+
				"once the nodes run, try both, and run `strandline doctor`")
		}
	}
	if warning := s.minISRWarning(); warning != "" {
		all = append(all, warning)
	}
	if warning := s.voterRackWarning(); warning != "" {
		all = append(all, warning)
	}
	return all
}

// voterRackWarning returns a warning if this run gives racks and two voters share one, or else "".
func (s *clusterSetup) voterRackWarning() string {
	if len(s.given.racks) == 0 {
		return ""
	}
	voterIn := map[string]int{}
	for _, n := range s.voters {
		rack := s.racks[n.id]
		if other, taken := voterIn[rack]; taken && rack != "" {
			return fmt.Sprintf(
				"the voters %d and %d are both in rack %s, so its loss stops all writes; a cluster needs voters in three racks",
				other,
				n.id,
				rack,
			)
		}
		voterIn[rack] = n.id
	}
	return ""
}

// minISRWarning returns a warning if this run sets a min.insync.replicas that a new topic cannot meet with a replica to
// spare, or else "". It is no error, because topics may get more replicas later.
func (s *clusterSetup) minISRWarning() string {
	minISR, err := strconv.Atoi(s.given.keys["min.insync.replicas"])
	if err != nil || minISR == 1 {
		return ""
	}
	replicas, err := strconv.Atoi(cmp.Or(s.keys["default.replication.factor"], strconv.Itoa(len(s.voters))))
	if err != nil || minISR < replicas {
		return ""
	}
	return fmt.Sprintf("min.insync.replicas is %d, and new topics get %s, so they refuse writes with acks=all while "+
		"one of their brokers is down; give topics at least three replicas, and set it to 2 in each server.properties and in %s",
		minISR, output.Pluralize(int64(replicas), "replica"), clusterFile)
}

// machineKeys returns the keys that describe a node's machine.
func (s *clusterSetup) machineKeys(n node) map[string]string {
	keys := map[string]string{}
	if rack := s.racks[n.id]; rack != "" {
		keys["broker.rack"] = rack
	}
	if s.dataDir == "" {
		return keys
	}
	dir := s.dataDir
	if slices.ContainsFunc(slices.Concat(s.voters, s.nodes), n.sharesMachineWith) {
		dir = filepath.Join(dir, n.folder())
	}
	keys["log.dirs"] = filepath.Join(dir, "logs")
	keys["metadata.log.dir"] = filepath.Join(dir, "metadata")
	keys["remote.cache.dir"] = filepath.Join(dir, "cache")
	return keys
}

func (n node) onLoopback() bool { return config.IsLoopback(n.hosts[0]) }

func (n node) sharesMachineWith(other node) bool {
	return n.id != other.id && (n.hosts[0] == other.hosts[0] || (n.onLoopback() && other.onLoopback()))
}

// checkServerProperties refuses a node's planned file if the server would refuse it, or if it lacks a rack. If the node
// has a file already, it refuses flags that contradict that file.
func (s *clusterSetup) checkServerProperties(n node, text []byte) error {
	if s.isEmpty() {
		return nil
	}
	planned, err := configfile.ParseProperties(string(text))
	if err != nil {
		return err
	}
	name := filepath.Join(s.dir, n.folder(), serverFile)
	switch kept, _, err := configfile.ReadClientProperties(name); {
	case err == nil:
		for _, key := range s.machineKeysOfFlags(n) {
			if kept[key] != planned[key] {
				return fmt.Errorf("%s does not have %s=%s, and no file is overwritten; edit it, or remove it to get a new one",
					name, key, planned[key])
			}
		}
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(s.racks) > 0 && s.racks[n.id] == "" {
		return usage.Errorf("node %d has no rack, but other nodes have; add --rack %[1]d=NAME", n.id)
	}
	if planned["config.providers"] != "" {
		return nil // only the node can fill in the placeholders
	}
	if err = configfile.ExpandPlaceholders(planned, nil); err == nil {
		_, _, err = config.ParseBroker(planned)
	}
	if err != nil {
		return usage.Errorf("node %d would not start: %v", n.id, err)
	}
	return nil
}

// machineKeysOfFlags names those of machineKeys that this run's flags set. The others may have been edited since.
func (s *clusterSetup) machineKeysOfFlags(n node) (keys []string) {
	if s.given.racks[n.id] != "" {
		keys = append(keys, "broker.rack")
	}
	if s.given.dataDir != "" {
		keys = append(keys, "metadata.log.dir")
	}
	return keys
}
