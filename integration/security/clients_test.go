package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"strandline/integration/kit"
)

// Each client writes "to TOPIC" and reads it in the group TOPIC. It has only the rights
// of the presets for producers and consumers.
func TestClientsWithTheirPresets(t *testing.T) {
	t.Parallel()
	s, provider := startSiteWithEveryMechanism(t)
	for _, principal := range []string{"User:app", "User:CN=billing"} {
		s.administer(t, "acl grant --producer --topic app- --prefixed --principal "+principal)
		s.administer(t, "acl grant --consumer --topic app- --group app- --prefixed --principal "+principal)
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	authority, err := os.ReadFile(s.file("ca/ca.pem"))
	require.NoError(t, err)
	require.True(t, trust.RootCAs.AppendCertsFromPEM(authority))

	client := func(name string, roundTrip func(t *testing.T, topic string) string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s.administer(t, "topic create app-"+name)
			require.Equal(t, "to app-"+name, strings.TrimSpace(roundTrip(t, "app-"+name)))
		})
	}
	login := func(mechanism string) string { return clientFile(t, s.librdkafkaLogin(mechanism, provider)) }

	for name, file := range map[string]string{
		"plain":       login("PLAIN"),
		"scram":       login("SCRAM-SHA-512"),
		"oauth":       login("OAUTHBEARER"),
		"certificate": s.file("billing/librdkafka.properties"),
	} {
		client("librdkafka-"+name, func(t *testing.T, topic string) string {
			return printedBy(t, kit.PythonClients(t), "testdata/round_trip.py", "confluent", topic, file)
		})
		if name == "oauth" { // Debian's librdkafka lacks the feature oidc
			continue
		}
		client("kcat-"+name, func(t *testing.T, topic string) string {
			_, stderr, code := kit.Kcat(t, "to "+topic, "-F", file, "-P", "-t", topic)
			require.Zero(t, code, stderr)
			return printedBy(t, kit.Tool(t, "kcat"), "-F", file, "-X", "auto.offset.reset=earliest", "-c", "1",
				"-G", topic, topic)
		})
	}
	client("kafka-python", func(t *testing.T, topic string) string {
		return printedBy(t, kit.PythonClients(t), "testdata/round_trip.py", "kafka-python", topic, login("SCRAM-SHA-256"))
	})
	client("kafkajs", func(t *testing.T, topic string) string {
		return printedBy(t, kit.Tool(t, "node"), "testdata/round_trip.js", kit.NodeClients(t), topic,
			login("SCRAM-SHA-512"))
	})
	client("franz-go", func(t *testing.T, topic string) string { return franzRoundTrip(t, s.logins, trust, topic) })
	client("sarama", func(t *testing.T, topic string) string { return saramaRoundTrip(t, s.logins, trust, topic) })
	client("kafka-go", func(t *testing.T, topic string) string { return kafkaGoRoundTrip(t, s.logins, trust, topic) })

	t.Run("java", func(t *testing.T) {
		t.Parallel()
		// The OAuth login needs Jackson and jose4j, which come with Connect.
		connect := kit.KafkaConnect(t)
		jars, err := filepath.Glob(filepath.Join(filepath.Dir(connect[slices.Index(connect, "-cp")+1]), "j[ao][cs]*.jar"))
		require.NoError(t, err)
		args := append([]string{"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + provider + "/token"},
			kit.JavaClass(t, "testdata/RoundTrip.java", jars...)...)
		want := ""
		for name, file := range map[string]string{
			"scram": clientFile(t, s.javaSCRAM("app")), "oauth": clientFile(t, s.javaOAuth(provider)),
			"certificate": s.file("billing/client.properties"), "administrator": s.file("admin/client.properties"),
		} {
			s.administer(t, "topic create app-java-"+name)
			args, want = append(args, "app-java-"+name, file), want+"to app-java-"+name+"\n"
		}
		require.Equal(t, want, printedBy(t, kit.Tool(t, "java"), args...))
	})
}

func printedBy(t *testing.T, program string, args ...string) string {
	t.Helper()
	stdout, stderr, code := kit.Run(program, args...)
	require.Zero(t, code, stderr)
	return stdout
}

func franzRoundTrip(t *testing.T, address string, trust *tls.Config, topic string) string {
	ctx, cancel := context.WithTimeout(t.Context(), siteTimeout)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(trust),
		kgo.SASL(franzscram.Auth{User: "app", Pass: sitePassword}.AsSha256Mechanism()),
		kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic))
	require.NoError(t, err)
	defer cl.Close()
	require.NoError(t, cl.ProduceSync(ctx, kgo.StringRecord("to "+topic)).FirstErr())
	fetches := cl.PollRecords(ctx, 1)
	require.NoError(t, fetches.Err())
	return string(fetches.Records()[0].Value)
}

// firstValue is a member of a sarama group that ends its session at the first record.
type firstValue struct{ value string }

func (*firstValue) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*firstValue) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (f *firstValue) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	if m := <-claim.Messages(); m != nil {
		f.value = string(m.Value)
	}
	return nil
}

func saramaRoundTrip(t *testing.T, address string, trust *tls.Config, topic string) string {
	ctx, cancel := context.WithTimeout(t.Context(), siteTimeout)
	defer cancel()
	c := sarama.NewConfig()
	c.Net.TLS.Enable, c.Net.TLS.Config = true, trust
	c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = true, "app", sitePassword
	c.Producer.Return.Successes, c.Consumer.Offsets.Initial = true, sarama.OffsetOldest
	producer, err := sarama.NewSyncProducer([]string{address}, c)
	require.NoError(t, err)
	defer producer.Close()
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("to " + topic)})
	require.NoError(t, err)
	group, err := sarama.NewConsumerGroup([]string{address}, topic, c)
	require.NoError(t, err)
	defer group.Close()
	var member firstValue
	require.NoError(t, group.Consume(ctx, []string{topic}, &member))
	return member.value
}

func kafkaGoRoundTrip(t *testing.T, address string, trust *tls.Config, topic string) string {
	ctx, cancel := context.WithTimeout(t.Context(), siteTimeout)
	defer cancel()
	mechanism, err := kafkascram.Mechanism(kafkascram.SHA512, "app", sitePassword)
	require.NoError(t, err)
	transport := &kafka.Transport{TLS: trust, SASL: mechanism}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr:         kafka.TCP(address),
		Topic:        topic,
		Transport:    transport,
		BatchSize:    1,
		RequiredAcks: kafka.RequireAll,
	}
	defer writer.Close()
	require.NoError(t, writer.WriteMessages(ctx, kafka.Message{Value: []byte("to " + topic)}))
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:          []string{address},
		Topic:            topic,
		GroupID:          topic,
		Dialer:           &kafka.Dialer{TLS: trust, SASLMechanism: mechanism},
		MaxWait:          500 * time.Millisecond,
		JoinGroupBackoff: 200 * time.Millisecond,
	})
	defer reader.Close()
	m, err := reader.ReadMessage(ctx)
	require.NoError(t, err)
	return string(m.Value)
}
