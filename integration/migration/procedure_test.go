package migration

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// procedurePassword is every user's password, as docs/migrate.md writes it.
const procedurePassword = "SECRET"

// procedure has the clusters and files that docs/migrate.md assumes. Each cluster also has a
// listener without logins, through which the test prepares and inspects it.
type procedure struct {
	t                 *testing.T
	page, dir         string
	ca                *kit.CA
	kafka, strandline *side
	secured           map[*side]string // the address of the listener with TLS and SCRAM
}

// startProcedure starts both clusters. Only Strandline's brokers get the extra settings.
func startProcedure(t *testing.T, extra map[string]string) *procedure {
	p := &procedure{t: t, page: "migrate.md", dir: t.TempDir(), ca: kit.NewCA(t)}
	settings := p.ca.Stores(p.ca.Issue("broker", "127.0.0.1"))
	maps.Copy(settings, map[string]string{
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:ANONYMOUS;User:admin",
		"sasl.enabled.mechanisms":              "SCRAM-SHA-512",
		"log.cleaner.backoff.ms":               "200",
		"listener.security.protocol.map":       "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
		"group.initial.rebalance.delay.ms":     "0",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
	})
	kafkaSettings, plain, secured, controller := maps.Clone(settings), kit.FreeAddr(t), kit.FreeAddr(t), kit.FreeAddr(t)
	listeners := "PLAINTEXT://" + plain + ",SASL_SSL://" + secured
	maps.Copy(kafkaSettings, map[string]string{
		"listeners":                listeners + ",CONTROLLER://" + controller,
		"advertised.listeners":     listeners,
		"controller.quorum.voters": "1@" + controller,
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"log.cleaner.dedupe.buffer.size":                        "4194304",
	})
	old := kit.NewKafka(t, t.TempDir(), "256M", kafkaSettings)
	old.QuickStart, old.Addr = true, plain
	old.Start()
	p.kafka = newSide(t, plain)
	p.secured = map[*side]string{p.kafka: secured}

	settings["remote.store.url"] = "file://" + t.TempDir()
	// An erasure's proof waits for these.
	settings["remote.log.manager.task.interval.ms"] = "1000"
	settings["remote.object.delete.delay.ms"] = "500"
	settings["log.segment.delete.delay.ms"] = "500"
	maps.Copy(settings, extra)
	c := kit.NewCluster(t, 3, settings)
	for i, node := range c.Nodes {
		site := c.Site(int32(i + 1))
		secured = kit.FreeAddr(t)
		listeners := "PLAINTEXT://" + site.Client + ",SASL_SSL://" + secured
		node.Set("listeners", listeners+",CONTROLLER://"+site.BindController)
		node.Set("advertised.listeners", listeners)
	}
	c.Start()
	p.strandline = newSide(t, c.Node(1).Addr)
	p.secured[p.strandline] = secured

	for s := range p.secured {
		for _, user := range []string{"admin", "mirror", "shop", "billing"} {
			set, err := s.admin.AlterUserSCRAMs(t.Context(), nil,
				[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: procedurePassword}})
			require.NoError(t, err)
			require.NoError(t, set.Error())
		}
	}
	for name, content := range map[string]string{
		"ca.pem":            string(p.ca.Certificate),
		"mirror.properties": p.mirrorLogin(),
		"old.properties":    p.adminLogin(p.kafka),
		"new.properties":    p.adminLogin(p.strandline),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600))
	}
	require.NoError(t, os.Symlink(kit.Binary(t), filepath.Join(p.dir, "strandline")))
	return p
}

// codeLines returns the lines of code that begin with pattern, in one section of the page.
func (p *procedure) codeLines(heading, pattern string) string {
	page, err := os.ReadFile("../../docs/" + p.page)
	require.NoError(p.t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var lines []string
	for _, match := range regexp.MustCompile(`(?m)^ {4,}(`+pattern+`.*)`).FindAllStringSubmatch(section, -1) {
		lines = append(lines, match[1])
	}
	require.NotEmpty(p.t, lines, heading)
	return strings.ReplaceAll(strings.Join(lines, "\n"), "kafka1.example.com:9093", p.secured[p.kafka])
}

func (p *procedure) mirrorLogin() string { return p.codeLines("1. Prepare the logins", `[a-z.]+=`) }

func (p *procedure) adminLogin(s *side) string {
	return strings.NewReplacer(`"mirror"`, `"admin"`, "ca.pem", p.ca.File).Replace(p.mirrorLogin()) +
		"\nbootstrap.servers=" + p.secured[s]
}

// follow runs the commands of one section, and returns what they print.
func (p *procedure) follow(heading string) string {
	p.t.Helper()
	return p.run(p.codeLines(heading, "strandline "))
}

// run runs a script in the folder of the files, and returns what it prints.
func (p *procedure) run(script string) string {
	p.t.Helper()
	shell := exec.Command("sh", "-ec", script)
	shell.Dir, shell.Env = p.dir, append(os.Environ(), "PATH="+p.dir)
	out, err := shell.CombinedOutput()
	require.NoError(p.t, err, "%s:\n%s", script, out)
	require.NotContains(p.t, string(out), procedurePassword)
	return string(out)
}

// as returns a cluster as an application sees it, through TLS and its own login.
func (p *procedure) as(user string, s *side) *side {
	return newSide(p.t, p.secured[s], kgo.DialTLSConfig(p.ca.Client()),
		kgo.SASL(scram.Auth{User: user, Pass: procedurePassword}.AsSha512Mechanism()))
}

// transact writes a value to both partitions of orders in a transaction.
func (p *procedure) transact(s *side, end kgo.TransactionEndTry, value string) {
	client := s.client(kgo.TransactionalID("pay"), kgo.TransactionTimeout(waitTimeout))
	require.NoError(p.t, client.BeginTransaction())
	s.write(client, value)
	require.NoError(p.t, client.EndTransaction(p.t.Context(), end))
}

// compactPrices gives Kafka's topic prices gaps between batches and inside them.
func (p *procedure) compactPrices() {
	p.kafka.command("", "topic", "alter", "prices", "--config", "segment.ms=100",
		"--config", "min.cleanable.dirty.ratio=0.01")
	round := 0
	kit.Eventually(p.t, waitTimeout, "Kafka compacts prices", func() bool {
		round++
		p.kafka.command(fmt.Sprintf("tea=old%d\nitem%[1]d=kept\ntea=new\n", round), "produce", "prices",
			"--key-separator", "=")
		return !strings.Contains(p.kafka.command("", "consume", "prices", "--exit-at-end"), "old1\n")
	})
}

func TestMigrationProcedure(t *testing.T) {
	t.Parallel()
	kit.MirrorMaker(t) // skips before anything starts
	p := startProcedure(t, nil)
	kafka, strandline := p.kafka, p.strandline
	fill(kafka)
	p.compactPrices()
	shop := p.as("shop", kafka)
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		shop.write(shop.client(kgo.ProducerBatchCompression(codec)), strings.Repeat("a", 500))
	}
	p.transact(shop, kgo.TryCommit, "a4")
	consumed := len(p.as("billing", kafka).read("billing", "a4"))
	shop.write(shop.writer, "b1") // so the group moves with lag

	kafka.command("", "quota", "set", "producer_byte_rate=1073741824", "--user", "shop")
	kafka.command("", "group", "alter", "workers", "--config", "share.auto.offset.reset=earliest")

	require.NotContains(t, p.follow("1. Prepare the logins"), "warning")
	t.Log(p.follow("2. Start the mirror"))
	kit.AwaitMirrored(t, kafka.writer, strandline.writer, "orders", mirrorcheck.Options{})
	kit.AwaitMirrored(t, kafka.writer, strandline.writer, "prices", mirrorcheck.Options{Compacted: true})
	require.Equal(t, "864000000", strandline.config("orders", "retention.ms"))
	require.Equal(t, "true", strandline.config("orders", "remote.storage.enable"))
	require.Equal(t, "compact", strandline.config("prices", "cleanup.policy"))
	require.ErrorIs(t, strandline.client().ProduceSync(t.Context(), kgo.StringRecord("early")).FirstErr(),
		kerr.PolicyViolation)
	kafka.command("", "topic", "create", "refunds")
	kafka.command("", "topic", "alter", "prices", "--partitions", "2", "--force")
	kafka.command("r1\n", "produce", "refunds")

	kit.Eventually(t, waitTimeout, "billing can move", func() bool {
		return strings.Contains(p.follow("3. Move the consumers"), "ready to move")
	})
	t.Log(p.follow("3. Move the consumers"))
	p.transact(shop, kgo.TryAbort, "b2")
	p.transact(shop, kgo.TryCommit, "b3")
	billing := p.as("billing", strandline)
	require.Equal(t, kafka.read("", "b3")[consumed:], billing.read("billing", "b3"))

	shop.write(shop.writer, "b4")
	promoted := p.follow("4. Move the producers")
	t.Log(promoted)
	require.Contains(t, promoted, "Made 3 topics writable, and deleted mirror old")
	for _, left := range []string{
		"user shop (producer_byte_rate=1073741824)", "workers (share.auto.offset.reset=earliest)",
		"ids are not copied: pay;", "segment.ms=100",
	} {
		require.Contains(t, promoted, left)
	}
	require.NotRegexp(t, "may not look|could not be|broker configs|delegation tokens|lacks Describe", promoted)
	require.ErrorIs(t, shop.writer.ProduceSync(t.Context(), kgo.StringRecord("forgotten")).FirstErr(),
		kerr.TopicAuthorizationFailed)
	for _, topic := range []string{"orders", "prices", "refunds"} {
		kit.AwaitMirrored(t, kafka.writer, strandline.writer, topic, mirrorcheck.Options{Compacted: topic == "prices"})
	}

	back := startMirror(t, "back-to-kafka.properties", kafka, strandline,
		strings.ReplaceAll("\n"+p.adminLogin(kafka), "\n", "\nkafka."),
		strings.ReplaceAll("\n"+p.adminLogin(strandline), "\n", "\nstrandline."))
	kit.Eventually(t, waitTimeout, "MirrorMaker is at the end of orders", func() bool {
		return strings.Contains(back.said(), "Resetting offset for partition orders-0") &&
			strings.Contains(back.said(), "Resetting offset for partition orders-1")
	})
	// Both clusters count producer ids from 0, so these producers have ids that Kafka gave out too.
	shop = p.as("shop", strandline)
	p.transact(shop, kgo.TryCommit, "c1")
	shop.write(shop.client(), "c2")
	shop.write(shop.client(), "c3")
	require.Len(t, billing.read("billing", "c3"), 8, "b4 to c3 in both partitions")

	require.Equal(t, strandline.read("", "c3"), kafka.read("", "c3"))
	kafka.awaitNoLag()
	p.follow("The way back")
	shop = p.as("shop", kafka)
	shop.write(shop.writer, "d1")
	require.Len(t, p.as("billing", kafka).read("billing", "d1"), 2)
}
