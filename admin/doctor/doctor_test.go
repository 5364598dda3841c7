package doctor

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/tiering/objstore"
)

type ids = []cluster.BrokerID

func keysOf(pairs []string) map[string]string {
	keys := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		keys[key] = value
	}
	return keys
}

func topic(name string, replicas ids, pairs ...string) Topic {
	keys := keysOf(append([]string{"remote.storage.enable=true", "min.insync.replicas=2"}, pairs...))
	return Topic{
		Name:     name,
		Replicas: []ids{replicas},
		Keys:     keys,
		Config:   new(config.EffectiveTopic(config.Layers{Topic: keys})),
	}
}

// sound returns a cluster without risks.
func sound(nodes int) *Facts {
	f := &Facts{Status: &report.Cluster{Quorum: true}}
	for i := range nodes {
		id := cluster.BrokerID(i + 1)
		file := keysOf([]string{
			"listeners=CLIENT://:9092,CONTROLLER://:9093", "controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SSL",
			"listener.name.controller.ssl.client.auth=required", "authorizer.class.name=" + config.StandardAuthorizer,
			"remote.store.url=s3://b/p", "remote.recovery.window.ms=1000", fmt.Sprint("log.dirs=/disk", id),
			"controller.quorum.voters=1@a:1,2@b:1,3@c:1", "metadata.log.dir=/metadata", offsetsKey + "=10080",
		})
		f.Nodes = append(f.Nodes, Node{
			ID:         id,
			Broker:     true,
			Controller: true,
			Rack:       fmt.Sprint("zone", i%3),
			Config:     &config.Layers{Static: file},
		})
		f.Status.Nodes = append(f.Status.Nodes, report.Node{ID: id, Voter: true, Answers: true, Version: "0.11.0"})
	}
	f.Topics = []Topic{
		topic("__consumer_offsets", ids{1, 2, 3}, "remote.storage.enable=false", "cleanup.policy=compact"),
		topic("orders", ids{1, 2, 3}),
	}
	return f
}

type change = func(*Facts)

// on sets keys in the files of some nodes.
func on(nodes ids, pairs ...string) change {
	return func(f *Facts) {
		for _, id := range nodes {
			maps.Copy(f.Nodes[id-1].Config.Static, keysOf(pairs))
		}
	}
}

func second(pairs ...string) change     { return on(ids{2}, pairs...) }
func everywhere(pairs ...string) change { return on(ids{1, 2, 3}, pairs...) }

func with(t Topic) change { return func(f *Facts) { f.Topics = append(f.Topics, t) } }

func everyone(permission access.Permission, op access.Operation, topic string) change {
	return func(f *Facts) {
		f.EveryonesACLs = append(f.EveryonesACLs, access.ACL{
			Resource:   access.Topic,
			Pattern:    access.Literal,
			Name:       topic,
			Principal:  AnyUser,
			Operation:  op,
			Permission: permission,
		})
	}
}

// throttled gives broker 2 a rate, and adds a topic with a list of throttled followers.
func throttled(list string, moves map[int]report.Partition) change {
	return func(f *Facts) {
		f.Nodes[1].Config.Broker = map[string]string{"follower.replication.throttled.rate": "1"}
		t := topic("t", ids{1, 2, 3}, config.FollowerThrottledKey+"="+list)
		t.Moves = moves
		with(t)(f)
	}
}

func noted(code finding.Code) change {
	return func(f *Facts) { f.Status.Nodes[1].Findings = []finding.Finding{{Code: code, Text: "a note"}} }
}

// summary has the level, code, nodes and topics of each finding.
func summary(r Report) string {
	var all []string
	for _, f := range r.Findings {
		all = append(all, fmt.Sprint(f.Level, " ", f.Code, " ", f.Nodes, f.Topics))
	}
	return strings.Join(all, "; ")
}

func TestEachRiskHasItsFinding(t *testing.T) {
	const (
		protocols = "listener.security.protocol.map=CONTROLLER:SSL,CLIENT:"
		open      = "failure client-listener-is-open [2] []"
		differ    = "warning settings-differ [1 2 3] []"
		metrics   = "warning admin-listener-is-open [2] []"
	)
	unsecured := []string{"listeners=PLAINTEXT://localhost:1", "controller.listener.names="}
	published := func(pairs ...string) change {
		return second(slices.Concat(unsecured, []string{"admin.listeners=http://:2", "console.enable=true"}, pairs)...)
	}
	all := ids{1, 2, 3}
	seen := ""
	for name, c := range map[string]struct {
		change change
		want   string
	}{
		"sound":                          {func(*Facts) {}, ""},
		"plaintext":                      {second(protocols + "PLAINTEXT"), open},
		"TLS alone":                      {second(protocols + "SSL"), open},
		"optional certificates":          {second(protocols+"SSL", "ssl.client.auth=requested"), open},
		"required certificates":          {second(protocols+"SSL", "ssl.client.auth=REQUIRED"), ""},
		"the listener's own key":         {second(protocols+"SSL", "ssl.client.auth=required", "listener.name.client.ssl.client.auth=none"), open},
		"a name in lower case":           {second(protocols+"PLAINTEXT", "listeners=client://kafka2:9092"), open},
		"plaintext on loopback":          {second(protocols+"PLAINTEXT", "listeners=CLIENT://[::1]:9092"), ""},
		"an open controller":             {second("listener.security.protocol.map=CLIENT:SASL_SSL"), "warning node-listener-is-open [2] []"},
		"a forgotten transition":         {second("node.security.transition=dial"), "warning node-listener-is-open [2] []"},
		"an open admin listener":         {published("console.enable=false", "admin.listeners=http://localhost:1,http://0.0.0.0:2"), metrics},
		"an admin listener with logins":  {second("admin.listeners=http://:2"), ""},
		"an admin token":                 {published("console.enable=false", "admin.token="+Hidden), ""},
		"admin certificates":             {published("admin.listeners=https://localhost:1,http://:2"), ""},
		"a registry with logins":         {second("schema.registry.listeners=https://:8081"), ""},
		"an open registry":               {second(slices.Concat(unsecured, []string{"schema.registry.listeners=http://:8081"})...), "failure registry-listener-is-open [2] []"},
		"an open console":                {published(), "failure console-is-open [2] []; " + metrics},
		"a read-only console":            {published("console.read.only=true"), metrics + "; warning read-only-console-is-open [2] []"},
		"a console only on loopback":     {published("console.enable=auto"), metrics},
		"a console behind a token":       {published("admin.token=" + Hidden), ""},
		"a console with logins":          {published("listeners=CLIENT://:9092"), ""},
		"a secured controller elsewhere": {published("controller.listener.names=CONTROLLER"), metrics},
		"no keys at all": {func(f *Facts) {
			for i := range f.Nodes {
				f.Nodes[i].Config, f.Nodes[i].ConfigError = nil, "denied"
				f.Status.Nodes[i].RecoveryWindowMs = new(int64(0)) // no finding, because there may be no store
			}
		}, "failure config-is-unreadable [1 2 3] []"},
		"no authorizer":           {everywhere("authorizer.class.name="), "warning acls-are-not-enforced [1 2 3] []"},
		"ACLs that only report":   {everywhere("authorizer.report.only=true"), "warning acls-are-not-enforced [1 2 3] []"},
		"a crash loop":            {noted(report.CodeKeepsCrashing), "warning node-keeps-crashing [2] []"},
		"an expired certificate":  {noted(report.CertificateExpired), "failure certificate-has-expired [2] []"},
		"an expiring certificate": {noted(report.CertificateExpiring), "warning certificate-expires-soon [2] []"},
		"no store":                {everywhere("remote.store.url=", "remote.recovery.window.ms=0"), "failure no-backup-store [1 2 3] []"},
		"a store in memory":       {everywhere("remote.store.url=mem:"), "failure no-backup-store [1 2 3] []"},
		"an attached cluster":     {everywhere("remote.store.url=", "remote.attach.url=s3://b/p"), "warning topic-has-no-backup [] [orders]"},
		"a missing bucket": {
			func(f *Facts) {
				f.Status.Nodes[1].StoreError, f.Status.Nodes[1].StoreErrorCode = "none", objstore.CodeNoBucket
			},
			"failure bucket-does-not-exist [2] []",
		},
		"a failing store":          {func(f *Facts) { f.Status.Nodes[1].StoreError = "denied" }, "warning store-is-unusable [2] []"},
		"a local topic":            {with(topic("t", all, "remote.storage.enable=false")), "warning topic-has-no-backup [] [t]"},
		"paused uploads":           {with(topic("t", all, "remote.log.copy.disable=true")), "warning topic-has-no-backup [] [t]"},
		"no window":                {everywhere("remote.recovery.window.ms=0"), "warning no-recovery-window [1 2 3] []"},
		"shorter retention":        {second("log.retention.hours=1"), "failure retention-differs [2] []"},
		"a limit of size":          {second("log.retention.bytes=1000"), "failure retention-differs [2] []"},
		"equal times, other units": {second("log.retention.minutes=10080", "log.roll.ms=604800000"), ""},
		"a stopped broker's file":  {noted(report.CodeRetentionDiffers), "failure retention-differs [2] []"},
		"a default of topics":      {second("message.max.bytes=5000"), differ},
		"a coordinator's key":      {second("group.max.size=5"), differ},
		"a key of the machine":     {second("log.local.retention.bytes=5000", "remote.log.reader.threads=2"), ""},
		"another build":            {func(f *Facts) { f.Status.Nodes[1].Version = "0.12.0" }, "warning versions-differ [1 2 3] []"},
		"a wrong clock":            {noted(report.CodeClockWrong), "warning clocks-differ [2] []"},
		"no rack":                  {func(f *Facts) { f.Nodes[1].Rack = "" }, "warning broker-has-no-rack [2] []"},
		"two racks":                {func(f *Facts) { f.Nodes[1].Rack = "zone0" }, "warning replicas-share-a-rack [] [__consumer_offsets orders]; warning one-rack-stops-writes [1 2 3] []; warning voters-share-a-rack [1 2] []"},
		"one replica":              {with(topic("t", ids{1})), "warning topic-has-one-replica [] [t]"},
		"two of two replicas":      {with(topic("t", ids{1, 2})), "warning topic-needs-all-replicas [] [t]"},
		"one of two replicas":      {with(topic("t", ids{1, 2}, "min.insync.replicas=1")), "warning min-isr-is-one [] [t]"},
		"a later partition with two replicas": {func(f *Facts) {
			f.Topics[1].Replicas = append(f.Topics[1].Replicas, ids{1, 2})
			f.Topics[1].MinISRIsDefault = true
		}, "warning min-isr-is-one [] [orders]"},
		"a default min ISR of 1":              {everywhere("min.insync.replicas=1"), "warning min-isr-is-one [1 2 3] []"},
		"a default of two replicas":           {everywhere("default.replication.factor=2"), "warning min-isr-is-one [1 2 3] []"},
		"transactions on one replica":         {everywhere("transaction.state.log.min.isr=1"), "warning min-isr-is-one [1 2 3] []"},
		"a default of one replica":            {everywhere("default.replication.factor=1"), "warning default-is-one-replica [1 2 3] []"},
		"grown from one voter":                {everywhere("controller.quorum.voters=1@a:1"), "warning default-is-one-replica [1 2 3] []"},
		"a strict default":                    {everywhere("min.insync.replicas=3"), "warning default-needs-all-replicas [1 2 3] []"},
		"an unclean topic":                    {with(topic("t", all, uncleanKey+"=true")), "warning unclean-election-is-allowed [] [t]"},
		"an unclean default":                  {everywhere(uncleanKey + "=true"), "warning unclean-election-is-allowed [1 2 3] []"},
		"open without an ACL":                 {everywhere("allow.everyone.if.no.acl.found=true"), "warning no-acl-allows-everyone [1 2 3] []"},
		"All for every user":                  {everyone(access.Allow, access.All, "*"), "warning every-user-has-all-rights [] []"},
		"Read for every user":                 {everyone(access.Allow, access.Read, "*"), ""},
		"All denied":                          {everyone(access.Deny, access.All, "*"), ""},
		"a repartition topic":                 {with(topic("app-x-repartition", all, "retention.ms=-1")), ""},
		"a topic of a join":                   {with(topic("app-x-subscription-response-topic", all, "retention.ms=-1")), ""},
		"an old client":                       {refusedProducer, "warning old-client-is-refused [1 3] []"},
		"a forgotten throttle":                {throttled("0:2", nil), "warning throttle-without-a-move [] [t]"},
		"a list without a rate":               {throttled("0:1", nil), ""},
		"a move's throttle":                   {throttled("0:2", map[int]report.Partition{0: {Adding: ids{2}, Removing: ids{4}}}), ""},
		"a third replica that is being added": {throttled("", map[int]report.Partition{0: {Adding: ids{2}}}), "warning topic-needs-all-replicas [] [t]"},
		"only log.dirs":                       {second("metadata.log.dir="), "warning metadata-dir-is-not-set [2] []"},
		"only log.dir":                        {second("metadata.log.dir=", "log.dirs=", "log.dir=/d"), "warning metadata-dir-is-not-set [2] []"},
		"no directory at all":                 {second("metadata.log.dir=", "log.dirs="), ""},
		"transactions on four of three brokers": {
			everywhere("transaction.state.log.replication.factor=4"), "warning internal-topic-needs-brokers [1 2 3] []",
		},
		"transactions on all brokers":              {everywhere("transaction.state.log.replication.factor=3"), ""},
		"too many replicas of a topic that exists": {everywhere("offsets.topic.replication.factor=4"), ""},
		"transactions that expire": {
			with(topic(cluster.TransactionsTopic, all, "cleanup.policy=compact,delete")),
			"warning internal-topic-not-compacted [] [__transaction_state]",
		},
		"a voter without a rack": {func(f *Facts) {
			*f = *sound(4)
			f.Nodes[3].Broker, f.Nodes[3].Rack = false, ""
		}, "warning voter-has-no-rack [4] []"},
		"two of four voters in one rack": {func(f *Facts) { *f = *sound(4) }, "warning voters-share-a-rack [1 4] []"},
		"a forgotten cordon":             {cordoned(2), "warning cordon-stops-new-topics [2] []"},
		"a broker without replicas":      {grown(50), "warning broker-has-no-replicas [6] []"},
		"min ISR above replicas":         {with(topic("t", all, "min.insync.replicas=5")), "warning topic-needs-all-replicas [] [t]"},
		"two voters":                     {func(f *Facts) { f.Status.Nodes[1].Voter = false }, "warning too-few-voters [1 3] []"},
		"long retention":                 {with(topic("t", all, "retention.ms=604800001")), "warning offsets-expire-before-records [] [t]"},
		"a long default":                 {everywhere("log.retention.ms=-1"), "warning offsets-expire-before-records [1 2 3] []"},
		"only compacted":                 {with(topic("t", all, "retention.ms=-1", "cleanup.policy=compact")), ""},
		"a value set at run time": {
			func(f *Facts) { f.Nodes[1].Config.Broker = keysOf([]string{"min.insync.replicas=3"}) }, differ,
		},
		"files that one value overrides": {func(f *Facts) {
			second("log.retention.hours=1")(f)
			for _, n := range f.Nodes {
				n.Config.Cluster = keysOf([]string{"log.retention.ms=5000"})
			}
		}, ""},
		"users in another order": {func(f *Facts) {
			everywhere("super.users=User:a;User:b")(f)
			second("super.users=User:b; User:a")(f)
		}, ""},
		"a controller without the brokers' keys": {func(f *Facts) {
			f.Nodes = append(f.Nodes, Node{
				ID:         4,
				Controller: true,
				Config:     &config.Layers{Static: keysOf([]string{"remote.recovery.window.ms=1000"})},
			})
		}, ""},
	} {
		facts := sound(3)
		c.change(facts)
		r := Examine(facts, nil)
		assert.Equal(t, c.want, summary(r), name)
		assert.Equal(t, facts.Nodes[0].Config == nil, len(r.Unchecked) > 0, name)
		for _, f := range r.Findings {
			assert.NotEmpty(t, f.Remedy, name)
			assert.NotContains(t, f.Remedy, "tier status", name)
			assert.NotRegexp(t, `insync.replicas=[^2]|limited retention|topic (delete|trim)`, f.Remedy, name)
			assert.NotEmpty(t, f.Lines(), name)
		}
		seen += summary(r)
	}
	seen += string(codeNodeDown)  // it leaves facts unchecked, and so has its own test
	seen += string(codeNoJournal) // it has its own test too
	for _, kind := range clusterKinds {
		assert.Contains(t, seen, kind.Code)
	}
}

func TestReplicasMayShareARackOnlyIfThereAreMoreThanRacks(t *testing.T) {
	facts := sound(5)
	facts.Topics = []Topic{topic("wide", ids{1, 2, 3, 4, 5}), topic("narrow", ids{1, 2, 4})}
	require.Equal(t, "warning replicas-share-a-rack [] [narrow]", summary(Examine(facts, nil)))
}

func TestTheRemedyForOffsetsSuffices(t *testing.T) {
	for retention, minutes := range map[string]string{"604800001": "10081", "-1": "2147483647"} {
		facts := sound(3)
		with(topic("t", ids{1, 2, 3}, "retention.ms="+retention))(facts)
		setting := offsetsKey + "=" + minutes
		remedy := Examine(facts, nil).Findings[0].Remedy
		require.Contains(t, remedy, setting+" ")
		require.Contains(t, remedy, "restart")
		require.Equal(t, retention == "-1", strings.Contains(remedy, "never expire"))
		everywhere(setting)(facts)
		require.Empty(t, Examine(facts, nil).Findings)
	}
}

func TestOffsetsThatFollowTheirTopicsNeedNoRemedy(t *testing.T) {
	facts := sound(3)
	with(topic("t", ids{1, 2, 3}, "retention.ms=-1"))(facts)
	for _, n := range facts.Nodes {
		delete(n.Config.Static, offsetsKey)
	}
	require.Empty(t, Examine(facts, nil).Findings)
}

func TestATopicThatIsKeptForEverMayBeIgnoredFirst(t *testing.T) {
	facts := sound(3)
	with(topic("restored", ids{1, 2, 3}, "retention.ms=-1"))(facts)
	remedy := func() string { return Examine(facts, nil).Findings[0].Remedy }
	require.Regexp(t, "^If .*`--ignore offsets-expire-before-records:restored`. Otherwise .*=2147483647 ", remedy())
	require.Empty(t, Examine(facts, []Acceptance{{codeOffsetsExpire, "restored"}}).Findings)

	with(topic("month", ids{1, 2, 3}, "retention.ms=2592000000"))(facts)
	require.Regexp(t, "^Set [a-z.]+=43200 .*--ignore ", remedy())
	everywhere("log.retention.ms=-1")(facts)
	require.NotContains(t, remedy(), "--ignore", "no flag accepts the default alone")
}

func TestTheRemedyForABackupNamesTheKeysThatApply(t *testing.T) {
	causes := []string{
		"remote.storage.enable=false",
		"remote.log.copy.disable=true",
		"remote.copy.lag.ms=5000",
		"remote.copy.max.lag.ms=-1",
	}
	for subset := 1; subset < 1<<len(causes); subset++ {
		var set, advised []string
		for i, cause := range causes {
			if subset&(1<<i) != 0 {
				set = append(set, cause)
			}
		}
		facts := sound(3)
		facts.Topics = []Topic{topic("t", ids{1, 2, 3}, set...)}
		remedy := Examine(facts, nil).Findings[0].Remedy
		for _, match := range regexp.MustCompile("--config ([^ `]+)").FindAllStringSubmatch(remedy, -1) {
			advised = append(advised, match[1])
		}
		require.Len(t, advised, len(set), remedy)
		require.NotContains(t, remedy, "compacted")
		facts.Topics = []Topic{topic("t", ids{1, 2, 3}, slices.Concat(set, advised)...)}
		require.Empty(t, Examine(facts, nil).Findings, remedy)
	}
}

func TestOneCommandBacksALocalCompactedTopicUpWithWholeLogs(t *testing.T) {
	facts := sound(3)
	facts.Topics = []Topic{topic("t", ids{1, 2, 3}, "remote.storage.enable=false", "cleanup.policy=compact")}
	require.Equal(
		t,
		"Run `strandline topic alter TOPIC --config remote.storage.enable=true --config local.retention.bytes=-1`.",
		Examine(facts, nil).Findings[0].Remedy,
	)

	facts.Topics = append(facts.Topics, topic("u", ids{1, 2, 3}, "remote.storage.enable=false"))
	require.Contains(t, Examine(facts, nil).Findings[0].Remedy, "=true`. For a compacted topic, add `--config local.")
}

func TestTheRemediesForOpenListenersFitARunningCluster(t *testing.T) {
	facts := sound(3)
	second("listeners=PLAINTEXT://:1", "admin.listeners=http://:2")(facts)
	found := Examine(facts, nil).Findings
	require.Contains(t, found[0].Remedy, `"Securing a running cluster"`)
	require.Contains(t, found[1].Remedy, "answers browsers with 401")
}

func TestMissingFactsAreUnchecked(t *testing.T) {
	for want, change := range map[string]change{
		"certificates, versions, clocks": func(f *Facts) { f.Status, f.StatusError = nil, "denied" },
		"reaches no controller":          func(f *Facts) { f.Status.Quorum = false },
		"store of node 2: no answer":     func(f *Facts) { f.Status.Nodes[1].Answers, f.Status.Nodes[1].State = false, report.Starting },
		"keys of node 2: denied":         func(f *Facts) { f.Nodes[1].Config, f.Nodes[1].ConfigError = nil, "denied" },
		"ACLs of User:*: denied":         func(f *Facts) { f.ACLsError = "denied" },
		"unlisted topics: denied":        func(f *Facts) { f.TopicsError = "denied" },
		"of topic orders: denied":        func(f *Facts) { f.Topics[1].Config, f.Topics[1].ConfigError = nil, "denied" },
		"the version of node 2":          func(f *Facts) { f.Status.Nodes[1].Version = "" },
		"the store of nodes 1,2,3":       everywhere("remote.store.url=file:///mnt/tier"),
		"the clock of node 2":            noted(report.CodeClockUnconfirmed),
	} {
		facts := sound(3)
		change(facts)
		r := Examine(facts, nil)
		assert.Empty(t, r.Findings, want)
		assert.Contains(t, fmt.Sprint(r.Unchecked), want)
		assert.Contains(t, r.Headline(), "not everything could be checked", want)
	}
}

func TestOnlyALoneBrokerOnLoopbackIsSparedFailures(t *testing.T) {
	examine := func(pairs ...string) Report {
		facts := sound(1)
		facts.Nodes[0].Config = &config.Layers{Static: keysOf(pairs)}
		facts.Topics = []Topic{topic("t", ids{1}, "remote.storage.enable=false")}
		return Examine(facts, nil)
	}
	require.Equal(t, "warning no-backup-store [1] []", summary(examine()))
	require.True(t, examine("console.enable=true", "schema.registry.listeners=http://localhost:1").Local)
	require.True(t, examine("admin.listeners=http://:1").Local, "metrics alone give no access to data")
	require.False(t, examine("admin.listeners=http://:1", "console.enable=true", "console.read.only=true").Local)
	require.Equal(t, []string{"console-is-open", "no-backup-store"},
		examine("admin.listeners=http://:1", "console.enable=true").Failures())
	require.Equal(t, []string{"registry-listener-is-open", "no-backup-store"},
		examine("schema.registry.listeners=http://:1").Failures())
	require.Equal(t, []string{"client-listener-is-open", "no-backup-store"},
		examine("listeners=PLAINTEXT://:9092").Failures())
	require.Equal(
		t,
		[]string{"no-backup-store"},
		examine("controller.quorum.voters=1@localhost:1,2@localhost:2").Failures(),
	)
}

func TestAnIgnoredRiskIsListedApart(t *testing.T) {
	facts := sound(3)
	second("log.retention.hours=1")(facts)
	r := Examine(facts, []Acceptance{{Code: report.CodeRetentionDiffers}, {Code: codeNoRack}})
	require.Empty(t, r.Findings)
	require.Len(t, r.Ignored, 1)
}

func TestManyTopicsTakeFewLines(t *testing.T) {
	facts := sound(3)
	for i := range 5000 {
		with(topic(fmt.Sprint("t", i), ids{1, 2}, "remote.storage.enable=false", "retention.ms=-1"))(facts)
	}
	r := Examine(facts, nil)
	require.Len(t, r.Findings, 3)
	for _, f := range r.Findings {
		require.Len(t, f.Topics, 5000)
		require.LessOrEqual(t, len(f.Lines()), 2)
		require.True(t, slices.Contains(f.Lines(), "topics t0, t1, t2, t3, t4 and 4995 more"), f.Lines())
	}
}

func TestOneTopicCanBeAccepted(t *testing.T) {
	facts := sound(3)
	with(topic("forever", ids{1, 2, 3}, "retention.ms=-1"))(facts)
	with(topic("month", ids{1, 2, 3}, "retention.ms=2592000000"))(facts)
	everyone(access.Allow, access.All, "month")(facts)
	ignore := []Acceptance{{codeOffsetsExpire, "forever"}, {codeEveryoneHasAll, "month"}}
	r := Examine(facts, ignore)
	require.Equal(t, "warning offsets-expire-before-records [] [month]", summary(r))
	require.Contains(t, r.Findings[0].Remedy, offsetsKey+"=43200 ")
	require.Equal(t, []string{"forever"}, r.Ignored[1].Topics)

	ignore = append(ignore, Acceptance{codeOffsetsExpire, "month"})
	require.Empty(t, Examine(facts, ignore).Findings)
	everywhere("log.retention.ms=-1")(facts)
	require.Equal(t, "warning offsets-expire-before-records [1 2 3] []", summary(Examine(facts, ignore)))
}
