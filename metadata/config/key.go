package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Type is the type of a key, with Kafka's numbers in DescribeConfigs.
type Type int8

// The types of config values.
const (
	Bool     Type = 1
	String   Type = 2
	Int      Type = 3
	Short    Type = 4
	Long     Type = 5
	Double   Type = 6
	List     Type = 7
	Class    Type = 8
	Password Type = 9
)

func (t Type) String() string {
	names := []string{"", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}
	if t < 0 || int(t) >= len(names) {
		return ""
	}
	return names[t]
}

// Scope is the kind of resource that a key configures.
type Scope int8

// The scopes of config keys.
const (
	TopicScope  Scope = 1
	BrokerScope Scope = 2
	GroupScope  Scope = 3
)

// Dynamic tells how a broker key can be changed while the broker runs. Topic and
// group keys always can.
type Dynamic int8

// Ways to change a broker key.
const (
	ReadOnly    Dynamic = 0
	PerBroker   Dynamic = 1 // one broker at a time
	ClusterWide Dynamic = 2 // one broker or all of them
	PerListener Dynamic = 3 // one broker, and only with a listener prefix
)

// Effect states whether Strandline implements a key.
type Effect int8

// The effects that a config key can have.
const (
	Effective Effect = 0
	Ignored   Effect = 1 // known, no effect: a warning with Reason
	Unsafe    Effect = 2 // ignoring it would weaken safety: an error with Reason
)

// Key describes one configuration key.
type Key struct {
	Name       string
	Scope      Scope
	Type       Type
	Default    string // in canonical form; valid only if HasDefault
	HasDefault bool   // false: the default is null
	Internal   bool   // DescribeConfigs lists the key only if it is set
	Ours       bool   // the key exists in Strandline but not in Kafka
	Dynamic    Dynamic
	NextStart  bool // a dynamic change takes effect at the next start
	Effect     Effect
	Reason     string // why the key is Ignored or Unsafe
	Doc        string
	// Synonyms lists, for a topic or group key, the broker keys that supply its default, in order of precedence. For a
	// broker key, it lists all keys that set the same value, including this key, or is nil if there are no others.
	Synonyms []string

	rule  validationRule
	isURL bool
}

// Sensitive reports whether the value must never be shown. That includes the
// value of an unknown key, which has no type.
func (k Key) Sensitive() bool { return k.Type == Password || k.Type == 0 }

// ErrInvalid is wrapped by every error about a key or its value.
var ErrInvalid = errors.New("invalid configuration")

// KeyError reports an invalid key or value. Clients see its message.
type KeyError struct {
	Key     string
	Message string
}

func (e *KeyError) Error() string { return e.Message }

// Unwrap gives ErrInvalid.
func (e *KeyError) Unwrap() error { return ErrInvalid }

func keyErr(key, format string, args ...any) error {
	return &KeyError{Key: key, Message: fmt.Sprintf(format, args...)}
}

var (
	topicTable  = newKeyTable(TopicScope, topicKeys())
	brokerTable = newKeyTable(BrokerScope, brokerKeys(), authorizerKeys(), nodeKeys(), connectionKeys(), quotaKeys(),
		tlsKeys(), consoleKeys(), schemaRegistryKeys(), mirrorIAMKeys(), saslKeys(), storeKeys(), bucketKeys(), zoneKeys(),
		PriceKeys(), cleanerKeys(), throttleKeys(), groupBrokerKeys(), shareBrokerKeys(), streamsBrokerKeys(),
		offsetsTopicKeys(), transactionKeys(), leaderBalanceKeys(), replicaPlacementKeys(), topicPolicyKeys(),
		ignoredKeys(), unsafeKeys())
	groupTable = newKeyTable(GroupScope, groupKeys())
)

type keyTable struct {
	byName map[string]Key
	sorted []Key
}

func newKeyTable(scope Scope, lists ...[]Key) keyTable {
	t := keyTable{byName: map[string]Key{}}
	for _, l := range lists {
		for _, k := range l {
			k.Scope = scope
			if _, double := t.byName[k.Name]; double {
				panic("config: two keys are named " + k.Name)
			}
			t.byName[k.Name] = k
			t.sorted = append(t.sorted, k)
		}
	}
	slices.SortFunc(t.sorted, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return t
}

// TopicKeys returns all topic keys, sorted by name. The caller must not modify the slice.
func TopicKeys() []Key { return topicTable.sorted }

// BrokerKeys returns all broker keys, sorted by name. The caller must not modify the slice.
func BrokerKeys() []Key { return brokerTable.sorted }

// TopicKey finds a topic key.
func TopicKey(name string) (Key, bool) {
	k, ok := topicTable.byName[name]
	return k, ok
}

// BrokerKey finds a broker key.
func BrokerKey(name string) (Key, bool) {
	k, ok := brokerTable.byName[name]
	return k, ok
}

// NearestKey returns the known key most similar to name, or "" if none is close.
func NearestKey(name string, scope Scope) string {
	t := brokerTable
	if scope == TopicScope {
		t = topicTable
	}
	var names []string
	for _, k := range t.sorted {
		if !k.Internal {
			names = append(names, k.Name)
		}
	}
	return NearestOf(name, names)
}

// ResemblesKey reports whether name is a broker or topic key, or so close to a
// broker key that it is probably a typo.
func ResemblesKey(name string) bool {
	if _, ok := TopicKey(name); ok || strings.HasPrefix(name, listenerPrefix) || obsoleteOrVendorKeyReason(name) != "" {
		return true
	}
	edits := 1
	if len(name) > 10 {
		edits = 2
	}
	return slices.ContainsFunc(brokerTable.sorted, func(k Key) bool {
		return editDistance(name, k.Name, edits+1) <= edits
	})
}

// NearestOf returns the candidate most similar to name, or "" if none is close.
func NearestOf(name string, candidates []string) string {
	best, bestCost := "", max(2, len(name)/4)+1
	for _, each := range candidates {
		if c := editDistance(name, each, bestCost); c < bestCost {
			best, bestCost = each, c
		}
	}
	return best
}

// editDistance counts insertions, deletions, changes and swaps of neighbours, up to
// bound.
func editDistance(a, b string, bound int) int {
	if d := len(a) - len(b); d >= bound || -d >= bound {
		return bound
	}
	two, one, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range one {
		one[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(one[j]+1, row[j-1]+1, one[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], two[j-2]+1)
			}
		}
		two, one, row = one, row, two
	}
	return min(one[len(b)], bound)
}
