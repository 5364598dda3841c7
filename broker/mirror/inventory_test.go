package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/finding"
	"strandline/metadata/access"
)

func emptyDestination(t *testing.T, exclude, groups string) Destination {
	selection, err := NewSelection("", exclude, groups)
	require.NoError(t, err)
	return Destination{
		Selection:    selection,
		Chosen:       func(string) bool { return true },
		GroupConfigs: func(string) map[string]string { return nil },
	}
}

func textOf(notes []finding.Finding) string { return strings.Join(finding.Texts(notes), "\n") }

func TestNotesNameWhatOnlyTheSourceHas(t *testing.T) {
	acl := access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "orders",
		Principal:  "User:shop",
		Host:       "*",
		Operation:  access.Read,
		Permission: access.Allow,
	}
	denial := access.ACL{
		Resource:   access.Topic,
		Pattern:    access.Literal,
		Name:       "*",
		Principal:  "User:*",
		Host:       "*",
		Operation:  access.Write,
		Permission: access.Deny,
	}
	quota := access.Quota{
		Entity: access.Entity{User: access.NameOf("shop"), ClientID: access.DefaultName},
		Key:    access.ProducerByteRate,
		Value:  1 << 30,
	}
	settings := map[string]string{"share.delivery.count.limit": "3"}
	v := Inventory{
		Groups:       []string{"billing", "audit"},
		Users:        []User{{"shop", access.SCRAMSHA512}},
		ACLs:         []access.ACL{acl, denial},
		Quotas:       []access.Quota{quota},
		GroupConfigs: []GroupConfig{{"workers", settings}},
		HasSchemas:   true,
		BrokerConfigs: []BrokerConfig{
			{"log.retention.ms", "12345"}, {"min.insync.replicas", "1"}, {"leader.replication.throttled.rate", "5"},
		},
	}
	text := textOf(v.Notes(emptyDestination(t, "", "billing")))
	for _, want := range []string{
		"place: audit;", "shop (SCRAM-SHA-512)",
		"here: (" + acl.String() + ");", "user shop with the default client id (producer_byte_rate=1073741824)",
		"workers (share.delivery.count.limit=3)", "copied: log.retention.ms;", "--schemas",
	} {
		require.Contains(t, text, want)
	}
	require.NotContains(t, text, "12345")

	here := emptyDestination(t, "", "")
	var err error
	here.Access, err = here.Access.Apply([]access.Row{
		acl.Row(), quota.Row(), access.NewCredential("shop", access.SCRAMSHA512, 4096, []byte("salt"), []byte("key")).Row(),
	})
	require.NoError(t, err)
	here.GroupConfigs = func(string) map[string]string { return settings }
	here.ClusterConfigs = map[string]string{"log.retention.ms": "12345"}
	here.CopiesSchemas = true
	require.Empty(t, v.Notes(here))
}

func TestNotesOnWhatIsNeverHere(t *testing.T) {
	here := emptyDestination(t, "", "")
	here.Chosen = func(topic string) bool { return topic != "later" }
	var many []string
	for i := range maxNames + 2 {
		many = append(many, fmt.Sprintf("id-%02d", i))
	}
	for want, v := range map[string]Inventory{
		"share group a is not copied, so its workers would skip its unfinished records here (60 in jobs, mails)": {
			ShareGroups: []ShareGroup{
				{"a", map[string][]Queue{"jobs": {{Unfinished: 60}}, "mails": {{Unfinished: -1}}, "later": {{}}}},
				{"b", map[string][]Queue{"later": {{}}}},
			},
		},
		"share group undescribed is": {ShareGroups: []ShareGroup{{Name: "undescribed"}}},
		"(0 in jobs), or repeat finished ones; stop them": {
			ShareGroups: []ShareGroup{{"done", map[string][]Queue{"jobs": {{}}}}},
		},
		"passwords: a (SCRAM-SHA-256 SCRAM-SHA-512);": {
			Users: []User{{"a", access.SCRAMSHA512}, {"a", access.SCRAMSHA256}},
		},
		"supported here: all-clients;":       {Subscriptions: []string{"all-clients"}},
		"id-49 and 2 more;":                  {Subscriptions: many},
		": id-00, id-01, id-02 and 49 more;": {TransactionalIDs: many, RanTransactions: true},
		"the source has run transactions":    {RanTransactions: true},
		"delegation tokens":                  {IssuesTokens: true},
		"hidden; grant it DescribeConfigs":   {GroupConfigs: []GroupConfig{{Group: "hidden"}}},
		"ACLs, users; grant it Describe": {
			Unread: []Unread{{What: "users", Right: "Describe"}, {What: "ACLs", Right: "Describe"}},
		},
		"could not be read (it is too slow);": {
			Unread: []Unread{{What: "quotas", Err: errors.New("it is too slow")}},
		},
	} {
		notes := v.Notes(here)
		require.Len(t, notes, 1, want)
		require.Contains(t, notes[0].Text, want)
	}
}

func TestNotesOnTransactionsNameTheStepsForFlink(t *testing.T) {
	for _, v := range []Inventory{{TransactionalIDs: []string{"sink-0-1"}}, {RanTransactions: true}} {
		text := textOf(v.Notes(emptyDestination(t, "", "")))
		require.Contains(t, text, "new uid")
		require.Contains(t, text, "ignore-unclaimed-state=true, which also drops any other unmatched state")
	}
}

func TestTopicNotes(t *testing.T) {
	three := []SourcePartition{{Replicas: 3}}
	own := map[string]string{"min.insync.replicas": "2", "segment.ms": "5"}
	here := emptyDestination(t, "logs", "")
	here.Topics = map[string]CopiedTopic{
		"orders":   {Replicas: 1, Overrides: map[string]string{"segment.ms": "5"}},
		"plain":    {Replicas: 3},
		"promoted": {},
	}
	text := textOf(TopicNotes(map[string]SourceTopic{
		"orders":                {Partitions: three, UncopiedConfigs: own},
		"promoted":              {Partitions: three, UncopiedConfigs: own},
		"plain":                 {Partitions: three},
		"logs":                  {Partitions: three},
		"__remote_log_metadata": {Partitions: three},
	}, here))
	for _, want := range []string{
		"3 of the 4 topics", "offsets: logs;", "copied: orders (min.insync.replicas=2);", "source: orders (1, not 3);",
	} {
		require.Contains(t, text, want)
	}
}

func TestAShareGroupIsNamedUntilItStartsAtTheSameOffsets(t *testing.T) {
	queues := []Queue{{Start: 5, Unfinished: 2}, {Partition: 1, Start: -1, Unfinished: -1}}
	notes := func(starts map[int32]int64) string {
		here := emptyDestination(t, "", "")
		here.ShareStarts = map[string]ShareStarts{"a": {"jobs": starts}}
		return textOf(ShareGroup{"a", map[string][]Queue{"jobs": queues}}.notes(here))
	}
	require.Contains(t, notes(nil), "(at least 2 in jobs)")
	require.Empty(t, notes(map[int32]int64{0: 5}))
	for _, starts := range []map[int32]int64{{0: 4}, {0: 7}, {1: 5}} {
		require.Contains(t, notes(starts), "other start offsets")
	}
	require.NotContains(t, notes(nil), "could not be read")
	unanswered := ShareGroup{"a", map[string][]Queue{"jobs": queues}}.notes(emptyDestination(t, "", ""))
	require.Contains(t, textOf(unanswered), "could not be read")
	queues[1].Unread = true
	require.NotEmpty(t, notes(map[int32]int64{0: 5}))
}
