package eventtext

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"strandline/admin/report"
	"strandline/internal/event"
)

// eventOf takes attributes as KEY=VALUE|KEY=VALUE.
func eventOf(kind, attrs string) report.Event {
	e := report.Event{Kind: kind, Message: kind, Attrs: map[string]string{}}
	for pair := range strings.SplitSeq(attrs, "|") {
		if key, value, ok := strings.Cut(pair, "="); ok {
			e.Attrs[key] = value
		}
	}
	return e
}

func change(attrs string) report.Event {
	return eventOf(event.Change, "principal=User:a|result=NONE|api="+attrs)
}

func TestEachChangeIsASentence(t *testing.T) {
	const incremental = "IncrementalAlterConfigs|"
	for _, c := range [][2]string{
		{incremental + "topic=t|old.retention.ms=2592000000|new.retention.ms=3600000", "changed retention.ms of t from 30 days to 1 hour"},
		{"AlterConfigs|topic=t|old.a=1|new.a=2|old.retention.ms=-1|new.retention.ms=604800000|removed=retention.ms", "changed a of t from 1 to 2 and retention.ms from unlimited to the default of 7 days, because AlterConfigs drops the keys that it omits"},
		{incremental + `item=BROKER "2", keys [p]|old.p=(hidden)|new.p=(hidden)`, "changed p of broker 2 to a hidden value"},
		{incremental + "group=g|old.a=1|new.a=1|more_keys=2", "changed a of group g to 1 (in effect as before) and 2 more keys"},
		{"AlterClientQuotas|item=quotas of [user=]|new.producer_byte_rate=1024", "changed producer_byte_rate of user (default) to 1 KiB/s"},
		// Release 0.11 wrote the rest in the same form.
		{incremental + `item=BROKER "", keys [a.ms b]|values=a.ms=60000, b deleted`, "changed the settings of the cluster: a.ms=1 minute and b deleted"},
		{"AlterConfigs|topic=t", "replaced all settings of t with the defaults"},
		{incremental + "topic=t|item=topic t, deletion.protection=false, was true", "switched off deletion.protection of t"},
		{"CreateTopics|topic=t|values=partitions=1, replicas=3", "created topic t with 1 partition and 3 replicas"},
		{"Metadata|topic=t|result=STARTED", "caused the automatic creation of topic t"},
		{"DeleteTopics|topic=t|result=REQUEST_TIMED_OUT", "may have deleted topic t; the request ended with REQUEST_TIMED_OUT"},
		{"CreatePartitions|topic=t|values=partitions=6", "raised the partitions of t to 6"},
		{"DeleteRecords|item=partition t-0 below offset 5", "deleted the records of t-0 below offset 5"},
		{"OffsetDelete|group=a b|item=partition t-0; partition t-1; partition t-2; partition t-3; and 9 more", `deleted the offsets of group "a b" in t-0, t-1, t-2 and 10 more partitions`},
		{"OffsetCommit|group=g|item=partition t-0 from offset 2 to 0", "reset group g in t-0 from offset 2 to 0"},
		{"ElectLeaders|item=partition t-0, election type 1", "elected a leader for t-0 (unclean)"},
		{`ElectLeaders|action=/cluster/drain|item=action /cluster/drain, broker "2"`, `started a drain: broker "2"`},
		{"AlterUserScramCredentials|item=delete a credential of user b", "deleted a password of user b"},
		{`SchemaRegistry|item=register "s"|result=409`, `asked the schema registry to register "s", which refused with 409`},
		{"AlterPartitionReassignments|item=partition t-0 to replicas [2 3]", "reassigned t-0 to replicas 2,3"},
		{"Later|item=a thing", "sent Later for a thing"},
		{"DeleteGroups|item=group g|remote=10.0.0.1:5|client_id=c|via=console", "deleted group g (console at 10.0.0.1)"},
	} {
		assert.Equal(t, "User:a "+c[1], lineOf(change(c[0])).String())
	}
}

func TestAQuotaKeepsItsOwnersName(t *testing.T) {
	for entity, want := range map[string]string{
		"[user=CN=alice,OU=eng,O=Acme Inc]": "user CN=alice,OU=eng,O=Acme Inc",
		"[user=c2VydmljZQ==]":               "user c2VydmljZQ==",
		"[client-id=[worker[1]]]":           "client-id [worker[1]]",
		"[client-id=a= b]":                  "client-id a= b",
		"[ip=::1]":                          "ip ::1",
		"[ip=]":                             "ip (default)",
		"[user=CN=a client-id=b[2]]":        "user CN=a client-id=b[2]",
		"[user= client-id=]":                "user (default) client-id=(default)",
		"[client-id=b user=]":               "client-id b user=(default)",
	} {
		line := lineOf(change("AlterClientQuotas|new.request_percentage=5|item=quotas of " + entity))
		assert.Contains(t, line.Text, " of "+want+" to 5")
	}
}

func TestAStoresErrorIsShownInShortAndItsRepeatsFold(t *testing.T) {
	failure := func(id string) report.Event { return eventOf(event.Problem, "brief.error=denied|error=request "+id) }
	events := []report.Event{failure("1"), failure("2")}
	lines := Lines(events)
	assert.Len(t, lines, 1)
	assert.Equal(t, "problem (2 times)  error=denied", lines[0].String())
	assert.Equal(t, "request 1", events[0].Attrs["error"])
}

func TestFoldingKeepsTheOrderThatMatters(t *testing.T) {
	create, remove, other := change(
		"CreateTopics|topic=t",
	), change(
		"DeleteTopics|topic=t",
	), change(
		"DeleteRecords|topic=u",
	)
	outage, end := eventOf(event.Problem, ""), eventOf(event.Resolved, "")
	denied := func(who string) report.Event { return eventOf(event.Denied, "count=5|principal="+who) }
	warning := func(client string) report.Event { return eventOf(event.Problem, "client="+client) }
	for name, c := range map[string]struct {
		events []report.Event
		apart  time.Duration
		counts []int64
	}{
		"between others": {[]report.Event{other, create, other}, time.Second, []int64{2, 1}},
		"back and forth": {[]report.Event{create, remove, create}, time.Second, []int64{1, 1, 1}},
		"two outages":    {[]report.Event{outage, outage, end, outage, end}, time.Second, []int64{2, 1, 1, 1}},
		"on another day": {[]report.Event{outage, outage}, 24 * time.Hour, []int64{1, 1}},
		"counts":         {[]report.Event{denied("a"), denied("b"), denied("a")}, time.Second, []int64{10, 5}},
		"ports":          {[]report.Event{warning("a:1"), warning("a:2"), warning("b:1")}, time.Second, []int64{2, 1}},
	} {
		for i := range c.events {
			c.events[i].Time = time.Unix(0, 0).Add(time.Duration(i) * c.apart)
		}
		var counts []int64
		for _, l := range Lines(c.events) {
			counts = append(counts, l.Count)
			assert.Equal(t, l.Count > 1, strings.Contains(l.String(), " times"), name)
		}
		assert.Equal(t, c.counts, counts, name)
	}
}
