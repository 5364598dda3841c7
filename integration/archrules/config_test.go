package archrules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

// usedWhileParsing are the keys that package config itself makes use of: they
// decide about other values, or about what is refused.
var usedWhileParsing = map[string]string{
	"authorizer.class.name":                     "one class name is valid, and it sets Authorizer",
	"authorizer.report.only":                    "valid only beside authorizer.class.name",
	"cordoned.log.dirs":                         "config.Layers.IsCordoned reads it",
	"auto.rebalance.by":                         "config.EffectiveAutoRebalance passes it to the controller",
	"load.window.ms":                            "config.Layers.LoadWindow passes it to the replicas and the controller",
	"auto.rebalance.enable":                     "config.EffectiveAutoRebalance passes it to the controller",
	"auto.rebalance.replace.after.ms":           "config.EffectiveAutoRebalance passes it to the controller",
	"topic.policy.max.partitions":               "config.EffectiveTopicPolicy passes it to the controller",
	"topic.policy.min.replication.factor":       "config.EffectiveTopicPolicy passes it to the controller",
	"topic.policy.name.pattern":                 "config.EffectiveTopicPolicy passes it to the controller",
	"process.roles":                             "config.Broker.HasRole reads it",
	"num.partitions":                            "config.Broker.TopicDefaults reads it",
	"default.replication.factor":                "config.Broker.TopicDefaults reads it",
	"log.write.path":                            "config.Broker.TopicDefaults reads it",
	"controller.listener.names":                 "these listeners are not advertised",
	"max.connections":                           "config.EffectiveConnections passes it to the server",
	"max.connection.creation.rate":              "config.EffectiveConnections passes it to the server",
	"max.connections.per.ip":                    "config.EffectiveConnections passes it to the server",
	"max.connections.per.ip.overrides":          "config.EffectiveConnections passes it to the server",
	"inter.broker.listener.name":                "it only matters with several listeners",
	"security.inter.broker.protocol":            "it only matters with several listeners",
	"admin.principals":                          "it needs an https admin listener",
	"config.providers":                          "admin/configfile reads it before the other keys",
	"sasl.scram.initial.users.file":             "config.Broker.InitialUsersFile reads it",
	"remote.store.driver":                       "only one is built in",
	"remote.log.delete.on.disable":              "whether remote.storage.enable may be turned off",
	"group.consumer.session.timeout.ms":         "config.EffectiveGroup gives it to groups without a value of their own",
	"group.consumer.min.session.timeout.ms":     "it bounds the keys of one group",
	"group.consumer.max.session.timeout.ms":     "it bounds the keys of one group",
	"group.consumer.heartbeat.interval.ms":      "config.EffectiveGroup gives it to groups without a value of their own",
	"group.consumer.min.heartbeat.interval.ms":  "it bounds the keys of one group",
	"group.consumer.max.heartbeat.interval.ms":  "it bounds the keys of one group",
	"group.consumer.assignment.interval.ms":     "config.EffectiveGroup gives it to groups without a value of their own",
	"group.consumer.min.assignment.interval.ms": "it bounds the keys of one group",
	"group.consumer.max.assignment.interval.ms": "it bounds the keys of one group",

	"remote.log.manager.copy.max.bytes.per.second":  "config.EffectiveTierRates passes it to the archiver",
	"remote.log.manager.fetch.max.bytes.per.second": "config.EffectiveTierRates passes it to the request handler",

	"num.replica.fetchers":                           "config.EffectiveReplicaFetchers passes it to broker/replication",
	"leader.replication.throttled.rate":              "config.EffectiveThrottles passes it to broker/replicaquota",
	"follower.replication.throttled.rate":            "config.EffectiveThrottles passes it to broker/replicaquota",
	"replica.alter.log.dirs.io.max.bytes.per.second": "config.EffectiveThrottles passes it to broker/replicaquota",
	"leader.replication.throttled.replicas":          "broker/replicaquota reads it with config.ListsReplica",
	"follower.replication.throttled.replicas":        "broker/replicaquota reads it with config.ListsReplica",
	"reassignment.throttled.rate":                    "config.ReassignmentRate passes it to broker/replicaquota",

	"attach.as.of.ms":  "image.Topic reads it",
	"mirror.name":      "image.Topic reads it",
	"mirror.source.id": "image.Topic reads it",
	"mirror.stopped":   "image.Topic reads it",
	"mirror.synced.ms": "image.Topic reads it",

	"mirror.raised.limits": "config.MirrorSync reads it",

	"mirror.iam.allowed.hosts": "config.MirrorIAM.AllowsHost reads it",
	"mirror.iam.allowed.roles": "config.MirrorIAM.AllowsRole reads it",

	"quota.window.num":                     "broker/quota reads it from a config.QuotaWindow",
	"quota.window.size.seconds":            "broker/quota reads it from a config.QuotaWindow",
	"controller.quota.window.num":          "broker/quota reads it from a config.QuotaWindow",
	"controller.quota.window.size.seconds": "broker/quota reads it from a config.QuotaWindow",
}

// candidates are values to try until one is allowed and makes a difference.
func candidates(k config.Key) []string {
	list := []string{"true", "false"}
	if n, err := strconv.ParseInt(k.Default, 10, 64); err == nil {
		list = append(list, strconv.FormatInt(n+1, 10), strconv.FormatInt(n-1, 10))
	}
	return append(list, "accept", "0.25", "7", "4096", "2097152", "LogAppendTime",
		"gzip", "zstd", "compact", "json", "debug", "md5", "minio", "never",
		"upgrade", "bucket", "classic", "range", "PLAINTEXT://localhost:1", "http://localhost:1", "1@localhost:1", "a:1",
		"PLAINTEXT:PLAINTEXT", "file:///x", "x",
		"a=10.0.0.0/8", "a=PLAINTEXT", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
}

// base holds the settings that other keys need in order to have an effect.
var base = map[string]string{
	"remote.store.access.key.id":     "a",
	"remote.store.secret.access.key": "b",
	"console.schema.registry.url":    "http://localhost:2",
}

// fieldsOf lists the typed values that a key decides about: names of fields of
// config.Broker, with Store., Cache. and Groups. in front of those of its parts,
// or of config.Topic.
func fieldsOf(k config.Key) (broker, topic map[string]bool) {
	parse := func(extra string) (config.Broker, bool) {
		props := maps.Clone(base)
		if extra != "" {
			props[k.Name] = extra
		}
		b, _, err := config.ParseBroker(props)
		return b, err == nil
	}
	layers := func(v string) config.Layers {
		set := map[string]string{k.Name: v}
		if k.Scope == config.TopicScope {
			return config.Layers{Topic: set, TieredByDefault: true}
		}
		return config.Layers{Static: set, TieredByDefault: true}
	}
	broker, topic = map[string]bool{}, map[string]bool{}
	plain, _ := parse("")
	plainTopic := config.EffectiveTopic(config.Layers{TieredByDefault: true})
	for _, v := range candidates(k) {
		if k.Scope == config.BrokerScope {
			b, ok := parse(v)
			if !ok {
				continue
			}
			differences(broker, "", reflect.ValueOf(plain), reflect.ValueOf(b))
		}
		differences(topic, "", reflect.ValueOf(plainTopic), reflect.ValueOf(config.EffectiveTopic(layers(v))))
	}
	delete(broker, "Static")
	return broker, topic
}

func differences(found map[string]bool, prefix string, a, b reflect.Value) {
	for i := range a.NumField() {
		name := prefix + a.Type().Field(i).Name
		switch {
		case a.Field(i).Kind() == reflect.Struct && !hasUnexported(a.Field(i).Type()):
			differences(found, name+".", a.Field(i), b.Field(i))
		case !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()):
			found[name] = true
		}
	}
}

// hasUnexported reports whether a struct is read through its methods, and so counts as one value.
func hasUnexported(t reflect.Type) bool {
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return !f.IsExported() })
}

// readFields are the fields that code outside package config reads, by the
// names that variables of config.Broker and its parts have everywhere.
func readFields(t *testing.T) (broker, topic map[string]bool) {
	t.Helper()
	broker, topic = map[string]bool{}, map[string]bool{}
	for _, f := range sources(t) {
		if strings.HasSuffix(f.name, "_test.go") || f.pkg == "metadata/config" || strings.HasPrefix(f.pkg, "integration/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("../..", f.pkg, f.name), nil,
			parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			s, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			topic[s.Sel.Name] = true
			of := ""
			switch x := s.X.(type) {
			case *ast.Ident:
				of = x.Name
			case *ast.SelectorExpr:
				of = x.Sel.Name
			}
			if of == "cfg" && f.pkg == "tiering/objstore/drivers" { // its Config embeds config.Store
				of = "Store"
			}
			switch of {
			case "b", "broker", "Broker":
				broker[s.Sel.Name] = true
			case "s", "Store":
				broker["Store."+s.Sel.Name] = true
			case "Settings":
				broker["Bucket."+s.Sel.Name] = true
			case "settings":
				broker["Console.OIDC."+s.Sel.Name] = true
			case "zones":
				broker["Zones."+s.Sel.Name] = true
			case "Cache":
				broker["Cache."+s.Sel.Name] = true
			case "Cleaner", "cleaner":
				broker["Cleaner."+s.Sel.Name] = true
			case "OffsetsTopic", "Transactions", "Nodes", "Console", "SchemaRegistry":
				broker[of+"."+s.Sel.Name] = true
			case "Groups", "c":
				broker["Groups."+s.Sel.Name] = true
			}
			return true
		})
	}
	return broker, topic
}

// needsSecureListener reports whether a key counts only beside a TLS or SASL listener.
// integration/configs and integration/security show the effect of such keys.
func needsSecureListener(key string) bool {
	return strings.HasPrefix(key, "ssl.") || strings.HasPrefix(key, "sasl.") || key == "connections.max.reauth.ms" ||
		key == "connection.failed.authentication.delay.ms"
}

// TestKeysWithAnEffectAreRead holds what the reference says against the code: a
// key that nothing reads is one that says why it is ignored.
func TestKeysWithAnEffectAreRead(t *testing.T) {
	readBroker, readTopic := readFields(t)
	anyOf := func(fields, read map[string]bool) bool {
		for f := range fields {
			if read[f] {
				return true
			}
		}
		return false
	}
	for _, keys := range [][]config.Key{config.TopicKeys(), config.BrokerKeys()} {
		for _, k := range keys {
			if k.Effect != config.Effective || usedWhileParsing[k.Name] != "" || needsSecureListener(k.Name) {
				continue
			}
			broker, topic := fieldsOf(k)
			switch {
			case len(broker)+len(topic) == 0:
				t.Errorf("%s: no value of it makes a difference to config.Broker or config.Topic", k.Name)
			case !anyOf(broker, readBroker) && !anyOf(topic, readTopic):
				t.Errorf("%s: nothing reads %v %v: use it, or say with ignored(...) why it has no effect",
					k.Name, broker, topic)
			}
		}
	}
}
