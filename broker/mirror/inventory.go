package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/internal/finding"
	"strandline/internal/textfile"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

const (
	// maxNames limits the names in one note.
	maxNames = 50
	// maxTransactionalIDs is lower, because no id needs a step of its own, and one Flink job can have thousands.
	maxTransactionalIDs = 3
)

// Inventory is what a source holds besides topics, records and group offsets, as far as the mirror's user may look.
type Inventory struct {
	At               time.Time // when the reading began
	Groups           []string  // all but the share groups
	ShareGroups      []ShareGroup
	Users            []User
	Quotas           []access.Quota
	ACLs             []access.ACL
	BrokerConfigs    []BrokerConfig // those that were set at run time
	GroupConfigs     []GroupConfig
	Subscriptions    []string // of client metrics
	TransactionalIDs []string
	// RanTransactions, HasSchemas and IssuesTokens are known from the source's internal topics and its broker configs.
	RanTransactions, HasSchemas, IssuesTokens bool
	Unread                                    []Unread
}

// User is a SCRAM credential of the source, without its secrets.
type User struct {
	Name      string
	Mechanism access.Mechanism
}

// BrokerConfig is a broker key of the source. Its value is compared but never shown, because it could be a secret
// (M10).
type BrokerConfig struct{ Key, Value string }

// GroupConfig holds the keys that a group of the source sets itself.
type GroupConfig struct {
	Group     string
	Overrides map[string]string // nil if the mirror's user may not read them
}

// Unread is a part of an Inventory that may be incomplete.
type Unread struct {
	What  string
	Right string // the right that the mirror's user lacks; "" after any other failure
	Err   error
}

// Destination describes this cluster, so that the notes leave out what it already has.
type Destination struct {
	Selection      Selection
	CopiesACLs     bool
	CopiesSchemas  bool
	Chosen         func(topic string) bool // whether the plan is about a topic
	Topics         map[string]CopiedTopic  // the mirror's topics, including the promoted ones
	Access         access.Tables
	ClusterConfigs map[string]string
	GroupConfigs   func(group string) map[string]string
	ShareStarts    map[string]ShareStarts // by group; it lacks those whose coordinator did not answer
}

// CopiedTopic is a mirror topic. It is zero for a topic that is already promoted.
type CopiedTopic struct {
	Replicas  int
	Overrides map[string]string
}

// Notes names what a promotion leaves at the source, each with its remedy.
func (i Inventory) Notes(here Destination) []finding.Finding {
	var notes noteList
	for _, g := range i.ShareGroups {
		notes = append(notes, g.notes(here)...)
	}
	notes.add("groups-are-not-selected",
		"--groups leaves out these groups, which lose their place: %s; add those that move with `mirror alter --groups`",
		slices.DeleteFunc(slices.Clone(i.Groups), here.Selection.Group))
	groupConfigs, unreadable := i.missingGroupConfigs(here)
	notes.add("group-configs-are-not-copied",
		"group configs are not copied: %s; set them with `strandline group alter`", groupConfigs)
	notes.add(
		"user-may-not-look",
		"the mirror's user may not look at the configs of these groups, which are not copied: %s; grant it DescribeConfigs on them there, or check them yourself",
		unreadable,
	)
	notes.add(
		"users-are-not-copied",
		"SCRAM users are not copied, because the source does not give out passwords: %s; create those that move with `strandline user set`",
		i.missingUsers(here),
	)
	notes.add("acls-are-left-behind",
		"these ACLs of the source are not here: %s; add those that clients need with `strandline acl grant`",
		i.missingACLs(here))
	notes.add("quotas-are-not-copied", "quotas are not copied: %s; set them with `strandline quota set`",
		i.missingQuotas(here))
	notes.add(
		"broker-configs-are-not-copied",
		"broker configs that were set at run time are not copied: %s; put those that you need into this cluster's server configuration",
		i.missingBrokerConfigs(here),
	)
	notes.add("client-metrics-are-not-copied",
		"client metrics subscriptions are not supported here: %s; collect those metrics from the clients themselves",
		i.Subscriptions)
	notes = append(notes, i.transactionNotes()...)
	if i.IssuesTokens {
		notes = append(notes, Finding(
			"delegation-tokens-are-not-copied",
			"the source has delegation tokens enabled, which are not supported here; if `kafka-delegation-tokens.sh --describe` lists any, give their owners another login with `strandline user set`",
		))
	}
	if i.HasSchemas && !here.CopiesSchemas {
		notes = append(notes, Finding(
			"schemas-are-left-behind",
			"the source stores a schema registry, which this mirror does not import; use `mirror alter --schemas` or `strandline schema import`, unless you keep that registry",
		))
	}
	return append(notes, i.unreadNotes()...)
}

// transactionsRemedy is for Flink's exactly-once sink. It keeps its last transaction even in a final savepoint, and
// commits it again at the next start. This cluster lacks the id and refuses that, so the job must drop the sink's state.
const transactionsRemedy = "a Flink job with an exactly-once sink cannot start here from its old state; stop it with a final savepoint, give the sink a new uid, and start it with execution.state-recovery.ignore-unclaimed-state=true, which also drops any other unmatched state; see \"Flink\" in docs/transactions.md"

func (i Inventory) transactionNotes() noteList {
	const code = "transactional-ids-are-not-copied"
	switch {
	case len(i.TransactionalIDs) > 0:
		ids := textfile.JoinFirst(sortedOnce(i.TransactionalIDs), maxTransactionalIDs)
		return noteList{Finding(code, "transactional ids are not copied: %s; "+transactionsRemedy, ids)}
	case i.RanTransactions:
		const unlisted = "transactional ids are not copied, and the source has run transactions; it lists only the ids that the mirror's user may describe, and none before Kafka 3.0; "
		return noteList{Finding(code, unlisted+transactionsRemedy)}
	}
	return nil
}

func (i Inventory) missingGroupConfigs(here Destination) (missing, unreadable []string) {
	for _, c := range i.GroupConfigs {
		if c.Overrides == nil {
			unreadable = append(unreadable, c.Group)
		} else if settings := differing(c.Overrides, here.GroupConfigs(c.Group)); len(settings) > 0 {
			missing = append(missing, c.Group+" ("+strings.Join(settings, " ")+")")
		}
	}
	return missing, unreadable
}

// differing returns the settings of the source that ours lack, as sorted key=value.
func differing(source, ours map[string]string) (settings []string) {
	for _, key := range slices.Sorted(maps.Keys(source)) {
		if value, ok := ours[key]; !ok || value != source[key] {
			settings = append(settings, key+"="+source[key])
		}
	}
	return settings
}

func (i Inventory) missingUsers(here Destination) (missing []string) {
	mechanisms := map[string][]string{}
	for _, u := range i.Users {
		if _, ok := here.Access.Credential(u.Name, u.Mechanism); !ok {
			mechanisms[u.Name] = append(mechanisms[u.Name], u.Mechanism.String())
		}
	}
	for name, own := range mechanisms {
		slices.Sort(own)
		missing = append(missing, name+" ("+strings.Join(own, " ")+")")
	}
	return missing
}

// missingACLs leaves out denials of Write to everyone, which stop the source's producers before a promotion. A mirror
// that copies ACLs has its own notes about those that it skips.
func (i Inventory) missingACLs(here Destination) (missing []string) {
	if here.CopiesACLs {
		return nil
	}
	for _, a := range i.ACLs {
		stopsProducers := a.Permission == access.Deny && a.Operation == access.Write && a.Principal == "User:*"
		if row := a.Row(); !stopsProducers && here.Access.StoredRow(row) != row {
			missing = append(missing, "("+a.String()+")")
		}
	}
	return missing
}

func (i Inventory) missingQuotas(here Destination) (missing []string) {
	for _, q := range i.Quotas {
		if value, ok := here.Access.Quota(q.Entity, q.Key); !ok || value != q.Value {
			missing = append(missing,
				fmt.Sprintf("%s (%s=%s)", entityText(q.Entity), q.Key, strconv.FormatFloat(q.Value, 'f', -1, 64)))
		}
	}
	return missing
}

func entityText(e access.Entity) string {
	var parts []string
	add := func(kind string, n access.Name) {
		switch n.Kind {
		case access.Default:
			parts = append(parts, "the default "+kind)
		case access.Named:
			parts = append(parts, kind+" "+n.Name)
		}
	}
	add("user", e.User)
	add("client id", e.ClientID)
	add("address", e.IP)
	return strings.Join(parts, " with ")
}

func (i Inventory) missingBrokerConfigs(here Destination) (missing []string) {
	for _, c := range i.BrokerConfigs {
		ours, ok := here.ClusterConfigs[c.Key]
		setByKafka := c == BrokerConfig{"min.insync.replicas", "1"} // Kafka 4 stores this default by itself
		if (!ok || ours != c.Value) && !setByKafka && !isThrottle(c.Key) {
			missing = append(missing, c.Key)
		}
	}
	return missing
}

// isThrottle reports whether a key belongs to a reassignment among the source's brokers.
func isThrottle(key string) bool { return strings.Contains(key, ".throttled.") }

// unreadNotes returns one note for each missing right, and one for each other failure.
func (i Inventory) unreadNotes() (notes noteList) {
	denied := map[string][]string{}
	for _, u := range i.Unread {
		if u.Right != "" {
			denied[u.Right] = append(denied[u.Right], u.What)
		} else {
			notes = append(notes, Finding("source-is-not-fully-read",
				"the source's %s are not copied, and could not be read (%v); check them there", u.What, u.Err))
		}
	}
	for _, right := range slices.Sorted(maps.Keys(denied)) {
		notes.add("user-may-not-look", "the mirror's user may not look at what else stays at the source: %s; grant it "+
			right+" there, or check them yourself", denied[right])
	}
	return notes
}

// TopicNotes counts the source's topics, and names the topics and topic settings that stay behind.
func TopicNotes(source map[string]SourceTopic, here Destination) []finding.Finding {
	var unselected, fewerReplicas, configs []string
	var listed, copied int
	for name, t := range source {
		if isInternal(name) {
			continue
		}
		listed++
		ours, ok := here.Topics[name]
		if ok {
			copied++
		} else if !here.Selection.Topic(name) {
			unselected = append(unselected, name)
		}
		if ours.Replicas == 0 || !here.Chosen(name) {
			continue
		}
		if theirs := t.Partitions[0].Replicas; ours.Replicas < theirs {
			fewerReplicas = append(fewerReplicas, fmt.Sprintf("%s (%d, not %d)", name, ours.Replicas, theirs))
		}
		if settings := differing(t.UncopiedConfigs, ours.Overrides); len(settings) > 0 {
			configs = append(configs, name+" ("+strings.Join(settings, " ")+")")
		}
	}
	notes := noteList{
		Finding(
			"source-may-hide-topics",
			"this mirror has %d of the %d topics that the source lists; the source hides the topics that the mirror's user may not describe, so check that count as an administrator there",
			copied,
			listed,
		),
	}
	notes.add(
		"topics-are-not-selected",
		"these topics are not selected, and stay at the source with their group offsets: %s; add those that you need with `mirror alter --topics` or `--exclude`",
		unselected,
	)
	notes.add("topic-configs-are-not-copied",
		"these topic configs are not copied: %s; set those that you need with `strandline topic alter`", configs)
	notes.add(
		"topics-have-fewer-replicas",
		"these topics have fewer replicas here than at the source: %s; add replicas with `strandline topic alter --replication-factor`",
		fewerReplicas,
	)
	return notes
}

// IsUncopiedKey reports whether a topic's own setting at the source is lost in the copy.
func IsUncopiedKey(key string) bool {
	// config.MirroredConfigs turns the old limit of timestamps into the two keys that replaced it.
	return !config.IsMirroredKey(key) && !config.IsMirrorStateKey(key) && !isThrottle(key) &&
		key != "message.timestamp.difference.max.ms"
}

// noteList collects the notes of a plan.
type noteList []finding.Finding

// add appends a note with the sorted names in place of its %s, unless there are none.
func (l *noteList) add(code finding.Code, text string, names []string) {
	if len(names) > 0 {
		*l = append(*l, Finding(code, text, textfile.JoinFirst(sortedOnce(names), maxNames)))
	}
}

func sortedOnce(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
