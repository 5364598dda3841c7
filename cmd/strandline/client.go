package main

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	defaultBootstrap = "localhost:9092"
	bootstrapEnv     = "STRANDLINE_BOOTSTRAP"
	adminEnv         = "STRANDLINE_ADMIN"
)

// discards reports whether a command can destroy records, offsets or a node's membership.
func discards(cmd *cobra.Command) bool {
	switch cmd.Name() {
	case "delete", "delete-offsets", "reset-offsets", "alter", "abort", "elect", "forget", "remove-voter":
		return true
	}
	return false
}

// source says where a setting came from. A greater source overrides a lesser one.
type source int

const (
	fromDefault source = iota
	fromEnv
	fromFile
	fromFlag
)

// clientFlags holds the settings that all client commands share.
type clientFlags struct {
	bootstrap      string
	admin          string // empty until findAdmin has asked the broker
	commandConfigs []string
	output         string
	timeout        time.Duration

	// The fields below are set by resolve.
	seeds                    []string
	bootstrapFrom, adminFrom source
	fileOptions              []kgo.Opt
	fileOf                   map[string]string // the --command-config file that each key came from
	stderr                   io.Writer

	cluster        clusterIdentity
	brokers        brokerBook
	adminConfirmed atomic.Bool // see confirmAdmin
	stale          bool        // no controller confirmed the latest status page
}

func (c *clientFlags) add(cmd *cobra.Command) {
	f := cmd.PersistentFlags()
	f.StringVarP(&c.bootstrap, "bootstrap-server", "b", defaultBootstrap, "host:port of a broker, or a comma-separated list; overrides --command-config and "+bootstrapEnv)
	f.StringVar(&c.admin, "admin", "", "URL of the admin listener (default: "+adminEnv+", else the address that the broker reports)")
	f.StringArrayVar(&c.commandConfigs, "command-config", nil, "properties `FILE` with Kafka client settings, such as bootstrap.servers; repeatable, a later file overrides an earlier one")
	f.StringVarP(&c.output, "output", "o", "text", "output format: text or json")
	f.DurationVar(&c.timeout, "timeout", 30*time.Second, "fail after waiting this long for the broker")
	oneValue(f, "bootstrap-server", "admin")
	completeWith(cmd, "output", "text", "json")
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return c.resolve(cmd) }
}

// single is a flag that may be repeated only with the same value.
type single struct {
	pflag.Value
	given bool
}

func (s *single) Set(text string) error {
	if s.given && text != s.String() {
		return fmt.Errorf("it is already given as %s", shellWord(s.String()))
	}
	s.given = true
	return s.Value.Set(text)
}

// oneValue applies single to flags. The flag library would let the last value win.
func oneValue(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		f := flags.Lookup(name)
		f.Value = &single{Value: f.Value}
	}
}

// resolve merges the flags, the --command-config files and the environment, in that
// order of precedence. It rejects invalid values before anything is sent.
func (c *clientFlags) resolve(cmd *cobra.Command) error {
	c.stderr = cmd.ErrOrStderr()
	c.bootstrapFrom = flagOrEnv(cmd, "bootstrap-server", bootstrapEnv, &c.bootstrap)
	c.adminFrom = flagOrEnv(cmd, "admin", adminEnv, &c.admin)
	if err := c.loadCommandConfigs(cmd); err != nil {
		return err
	}
	if c.output = strings.ToLower(c.output); c.output != "text" && c.output != "json" {
		return usagef("-o %s: want text or json", c.output)
	}
	if c.timeout <= 0 {
		return usagef("--timeout %s: want a time above zero, as in 30s", c.timeout)
	}
	if u, err := url.Parse(c.admin); c.adminFrom != fromDefault && (err != nil || u.Scheme != "http" || u.Host == "") {
		return usagef("%s %s: want http://host:port", map[source]string{fromEnv: adminEnv, fromFlag: "--admin"}[c.adminFrom], c.admin)
	}
	for _, misspelled := range []string{bootstrapEnv + "_SERVER", bootstrapEnv + "_SERVERS"} {
		if c.bootstrapFrom == fromDefault && os.Getenv(misspelled) != "" {
			return usagef("%s is set, but the variable is called %s; rename it or give -b", misspelled, bootstrapEnv)
		}
	}
	if c.bootstrapFrom == fromDefault && c.adminFrom == fromDefault && discards(cmd) {
		if err := cmp.Or(refuseEmpty(bootstrapEnv), refuseEmpty(adminEnv)); err != nil {
			return err
		}
	}
	if c.seeds = parseSeeds(c.bootstrap); c.seeds == nil {
		file := cmp.Or(c.fileOf["bootstrap.servers"], c.fileOf["metadata.broker.list"])
		name := map[source]string{fromEnv: bootstrapEnv, fromFile: file + ": bootstrap.servers", fromFlag: "-b"}[c.bootstrapFrom]
		return usagef("%s %s: want the host:port of a PLAINTEXT listener, or several separated by commas", name, shellWord(c.bootstrap))
	}
	return nil
}

// flagOrEnv sets value from an environment variable unless the flag was given.
func flagOrEnv(cmd *cobra.Command, flag, variable string, value *string) source {
	switch env := strings.TrimSpace(os.Getenv(variable)); {
	case cmd.Flags().Changed(flag):
		return fromFlag
	case env != "":
		*value = env
		return fromEnv
	}
	return fromDefault
}

// refuseEmpty rejects a variable that is set to nothing. That is usually an unset
// variable of a script, which did not mean the default address.
func refuseEmpty(variable string) error {
	if value, set := os.LookupEnv(variable); set && strings.TrimSpace(value) == "" {
		return usagef("%s is set but empty; give it an address, give -b, or unset it to use the default", variable)
	}
	return nil
}

// parseSeeds splits a list of broker addresses. It returns nil for an invalid list.
func parseSeeds(list string) (seeds []string) {
	for s := range strings.SplitSeq(strings.TrimSuffix(list, ","), ",") {
		s = strings.TrimSpace(s)
		if scheme, address, ok := strings.Cut(s, "://"); ok && strings.EqualFold(scheme, "PLAINTEXT") {
			s = address
		}
		if s == "" || strings.ContainsAny(s, "/ \t;#\"'“”„‘’") {
			return nil
		}
		seeds = append(seeds, s)
	}
	return seeds
}

func (c *clientFlags) json() bool { return c.output == "json" }

// notef prints one line on standard error.
func (c *clientFlags) notef(format string, args ...any) {
	fmt.Fprintf(c.stderr, "strandline: "+format+"\n", args...)
}

// checkPartition validates --partition. The default of -1 selects no partition.
func checkPartition(p int32) error {
	if p < -1 {
		return usagef("--partition %d: want 0 or more", p)
	}
	return nil
}
