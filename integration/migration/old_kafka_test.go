package migration

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// With inter.broker.protocol.version=2.7, Kafka has no topic ids. The long form upgrades it, so that they appear.
func TestMirrorOfKafkaWithZooKeeper(t *testing.T) {
	t.Parallel()
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	ca, plain, secured := kit.NewCA(t), kit.FreeAddr(t), kit.FreeAddr(t)
	own := ca.Issue("kafka", "127.0.0.1")
	oneLine := func(pem []byte) string { return strings.ReplaceAll(string(pem), "\n", `\n`) }
	old := kit.NewOldKafka(t, plain, map[string]string{
		"inter.broker.protocol.version":                 "2.7",
		"listeners":                                     "PLAINTEXT://" + plain + ",SASL_SSL://" + secured,
		"ssl.keystore.type":                             "PEM",
		"ssl.keystore.key":                              oneLine(own.Key),
		"ssl.keystore.certificate.chain":                oneLine(own.Certificate),
		"sasl.enabled.mechanisms":                       "PLAIN",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": login + `user_mirror="open-sesame";`,
		"authorizer.class.name":                         "kafka.security.authorizer.AclAuthorizer",
		"super.users":                                   "User:ANONYMOUS",
		"connections.max.reauth.ms":                     "5000",
		"group.initial.rebalance.delay.ms":              "0",
		"log.cleaner.backoff.ms":                        "100",
		"log.message.timestamp.difference.max.ms":       "86400000",
	})
	old.Start()
	node := kit.Start(t, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		"group.initial.rebalance.delay.ms": "0",
	})
	kafka, strandline := newSide(t, plain), newSide(t, node.Addr)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(node.CLI("", "mirror", "status"))
		}
	})
	for _, rights := range []*kadm.ACLBuilder{
		kadm.NewACLs().Clusters().Groups("*").Operations(kadm.OpDescribe),
		kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs),
	} {
		_, err := kafka.admin.CreateACLs(t.Context(),
			rights.ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:mirror"))
		require.NoError(t, err)
	}
	fill(kafka)
	for _, codec := range []kgo.CompressionCodec{
		kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		kafka.write(kafka.client(kgo.ProducerBatchCompression(codec)), strings.Repeat("z", 1000))
	}
	kit.Transact(t, kafka.client(kgo.TransactionalID("pay")), kgo.TryCommit, "committed")
	kafka.write(kafka.writer, "read")
	kafka.read("billing", "read")
	kafka.command("", "topic", "create", "stock", "--config", "cleanup.policy=compact", "--config", "segment.ms=1",
		"--config", "min.cleanable.dirty.ratio=0")
	written := 0
	kit.Eventually(t, waitTimeout, "compaction leaves a gap", func() bool {
		kafka.command(fmt.Sprintf("tea=1\nk%d=1\n", written), "produce", "stock", "--key-separator", "=")
		written += 2
		return strings.Count(kafka.command("", "consume", "stock", "--offset", "earliest", "--exit-at-end"), "\n") < written
	})

	create := func(password string) (string, int) {
		file := filepath.Join(t.TempDir(), "old.properties")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(
			nil,
			"security.protocol=SASL_SSL\nssl.truststore.location=%s\nsasl.mechanism=PLAIN\nsasl.jaas.config=%susername=mirror password=%q;",
			ca.File,
			login,
			password,
		), 0o600))
		_, stderr, code := node.CLI("", "mirror", "create", "old", "--source", secured, "--source-config", file, "--acls")
		return stderr, code
	}
	// On a busy machine, a JVM's first handshake outlasts the time that `mirror create` gives a source.
	first, err := (&tls.Dialer{Config: ca.Client()}).DialContext(t.Context(), "tcp", secured)
	require.NoError(t, err)
	_ = first.Close()
	stderr, code := create("mistyped")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "Invalid username or password")
	stderr, code = create("open-sesame")
	require.Zero(t, code, stderr)
	kit.AwaitMirrored(t, kafka.writer, strandline.writer, "orders", mirrorcheck.Options{})
	kit.AwaitMirrored(t, kafka.writer, strandline.writer, "stock", mirrorcheck.Options{Compacted: true})
	require.Equal(t, "864000000", strandline.config("orders", "retention.ms"))
	require.Equal(t, "86400000", strandline.config("orders", "message.timestamp.before.max.ms"))
	require.Equal(t, "86400000", strandline.config("orders", "message.timestamp.after.max.ms"))
	require.Empty(t, strandline.config("orders", "mirror.source.id"))

	if kit.AllCases() {
		old.Stop()
		old.Set(map[string]string{"inter.broker.protocol.version": "2.8"})
		old.Start()
		kit.Eventually(t, waitTimeout, "the topic's new id is adopted", func() bool {
			return strandline.config("orders", "mirror.source.id") != ""
		})
	}
	kafka.write(kafka.writer, "unread")
	_, err = kafka.admin.CreatePartitions(t.Context(), 1, "prices")
	require.NoError(t, err)
	kafka.command("rum=3\n", "produce", "prices", "--key-separator", "=", "--partition", "1")

	promoted := strandline.command("", "mirror", "promote", "old", "--execute")
	t.Log(promoted)
	require.Contains(t, promoted,
		"may not look at what else stays at the source: broker configs and delegation tokens, quotas;")
	require.NotContains(t, promoted, "could not be")
	for _, topic := range []string{"orders", "prices"} {
		kit.AwaitMirrored(t, kafka.writer, strandline.writer, topic, mirrorcheck.Options{})
	}
	require.Contains(t, strandline.command("", "acl", "list"), "User:billing")
	require.Equal(t, kafka.read("billing", "unread"), strandline.read("billing", "unread"))
	strandline.write(strandline.writer, "local")
	require.Len(t, strandline.read("billing", "local"), 2)
}
