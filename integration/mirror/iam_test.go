package mirror

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/integration/kit/msk"
	"strandline/metadata/config"
)

// mskSource is a broker with the topic orders, behind an imitation of MSK's IAM listener.
type mskSource struct {
	*msk.Listener
	t       *testing.T
	account *msk.Account
	ca      *kit.CA
	// bootstrap leads to the same broker as the advertised Listener, under another host name.
	bootstrap *msk.Listener
}

func startMSK(t *testing.T) mskSource {
	s := mskSource{t: t, account: msk.NewAccount(t, "ann", "broker"), ca: kit.NewCA(t)}
	secure := &tls.Config{
		Certificates: []tls.Certificate{s.ca.Issue("msk", "localhost", "127.0.0.1").TLS},
		MinVersion:   tls.VersionTLS12,
	}
	plain := kit.FreeAddr(t)
	s.Listener = s.account.Listen(t, "localhost", plain, secure)
	s.bootstrap = s.account.Listen(t, "127.0.0.1", plain, secure)
	kit.Start(t, map[string]string{
		"listeners":                    "PLAINTEXT://" + plain,
		"advertised.listeners":         "PLAINTEXT://" + s.Addr,
		"offsets.topic.num.partitions": "1",
	})
	s.run("topic create orders")
	return s
}

// properties writes the file that MSK's manual gives to Java clients.
func (s mskSource) properties(options string) string {
	file := filepath.Join(s.t.TempDir(), "msk.properties")
	require.NoError(s.t, os.WriteFile(file, fmt.Appendf(nil, `bootstrap.servers = %s
ssl.truststore.type = PEM
ssl.truststore.location = %s
security.protocol = SASL_SSL
sasl.mechanism = AWS_MSK_IAM
sasl.jaas.config = software.amazon.msk.auth.iam.IAMLoginModule required %s;
sasl.client.callback.handler.class = software.amazon.msk.auth.iam.IAMClientCallbackHandler
`, s.bootstrap.Addr, s.ca.File, options), 0o600))
	return file
}

// as runs a program with the keys of a user.
func (s mskSource) as(user string, program ...string) (stdout, stderr string, code int) {
	return kit.Run("env", slices.Concat([]string{"-i"}, s.account.Env(user), program)...)
}

func (s mskSource) command(user, line string) (stdout, stderr string, code int) {
	return s.as(user,
		slices.Concat([]string{kit.Binary(s.t)}, strings.Fields(line), []string{"--command-config", s.properties("")})...)
}

func (s mskSource) run(line string) string {
	s.t.Helper()
	stdout, stderr, code := s.command("ann", line)
	require.Zero(s.t, code, stderr)
	require.NotContains(s.t, stderr, "sasl.", "every key takes effect")
	return stdout
}

func (s mskSource) produce(value string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "records")
	require.NoError(s.t, os.WriteFile(file, []byte(value+"\n"), 0o600))
	_, stderr, code := s.as("ann", "/bin/sh", "-c", `exec "$0" produce orders --command-config "$1" <"$2"`,
		kit.Binary(s.t), s.properties(""), file)
	require.Zero(s.t, code, stderr)
}

func TestCommandsLogInWithIAM(t *testing.T) {
	t.Parallel()
	source := startMSK(t)
	source.produce("one")
	require.Equal(t, "one\n", source.run("consume orders --offset earliest --count 1"))
	for user, want := range map[string]string{"stranger": "Access denied", "": "no AWS credentials"} {
		_, stderr, code := source.command(user, "topic list")
		require.Equal(t, 1, code)
		require.Contains(t, stderr, want)
	}
}

func TestAMirrorOutlivesItsIAMCredentials(t *testing.T) {
	t.Parallel()
	source := startMSK(t)
	source.account.SetLifetime(5*time.Minute + time.Second) // keys are renewed five minutes before their end
	source.produce("one")
	here := side{Cluster: kit.NewCluster(t, 1, map[string]string{
		"authorizer.class.name":        config.StandardAuthorizer,
		"super.users":                  "User:ANONYMOUS",
		"offsets.topic.num.partitions": "1",
		config.MirrorIAMHostsKey:       "127.0.0.1",
		config.MirrorIAMRolesKey:       msk.Role,
	}), t: t}
	node := here.Node(1)
	node.Env(source.account.Env("broker")...)
	here.Start()
	allow := func(hosts string) {
		node.Set(config.MirrorIAMHostsKey, hosts)
		node.Restart(false)
	}
	create := "mirror create old --acls --source " + source.bootstrap.Addr + " --source-config "
	asRole := source.properties(`awsRoleArn="` + msk.Role + `" awsRoleSessionName="copy"`)
	loginsOfMirror := func() []msk.Login {
		return slices.DeleteFunc(source.Logins(), func(l msk.Login) bool { return l.Principal == "ann" })
	}

	here.refuses(create+source.properties("awsProfileName=default"), "brokers open no profile")
	here.refuses(create+asRole, config.MirrorIAMHostsKey+` does not list "localhost"`)
	require.Empty(t, loginsOfMirror(), "the advertised host is not allowed")

	allow("127.0.0.1,localhost")
	require.Contains(t, here.run(create+asRole), "IAM policies are not ACLs")
	require.Equal(t, []string{"one"}, readCopy(here, 1))
	kit.Eventually(t, kit.ClusterTimeout, "a connection logs in again", func() bool {
		return slices.Contains(loginsOfMirror(), msk.Login{
			Principal: msk.Role + "/copy",
			UserAgent: "strandline",
			Again:     true,
		})
	})

	problem := func(text string) {
		t.Helper()
		last := here.await(text, func(m mirror.Status) bool { return strings.Contains(fmt.Sprint(m), text) })
		require.NotContains(t, fmt.Sprint(last)+node.Log(), msk.Secret)
	}
	source.account.SetDown(true)
	source.account.ExpireKeys()
	source.produce("two")
	problem("no AWS credentials for the role")
	source.account.SetDown(false)
	require.Equal(t, []string{"one", "two"}, readCopy(here, 2))

	allow("127.0.0.1") // the stored mirror is checked again
	problem(config.MirrorIAMHostsKey)
}

func readCopy(here side, count int) []string {
	here.awaitTopic("orders", mirror.TopicCaughtUp)
	return here.Read("orders", 0, count)
}

// The other tests prove little unless the imitation takes the login of AWS's own library.
func TestJavaLogsInAtTheImitationOfMSK(t *testing.T) {
	t.Parallel()
	java := slices.Concat([]string{kit.Tool(t, "java")},
		kit.JavaClass(t, "testdata/ProduceWithIAM.java", kit.MSKIAMJars(t)...))
	source := startMSK(t)
	source.bootstrap = source.Listener // Java looks up the name of an IP address, and signs that
	// The file names no role, because that library would choose the address of STS itself.
	file := source.properties("")
	id, secret, token := source.account.TemporaryKey("session")
	withToken := []string{"AWS_SECRET_ACCESS_KEY=" + secret, "AWS_SESSION_TOKEN=" + token}
	for user, env := range map[string][]string{"ann": nil, id: withToken} {
		_, stderr, code := source.as(user, slices.Concat(env, java, []string{file})...)
		require.Zero(t, code, stderr)
	}
	for _, principal := range []string{"ann", "session"} {
		require.True(t, slices.ContainsFunc(source.Logins(), func(l msk.Login) bool {
			return l.Principal == principal && strings.HasPrefix(l.UserAgent, "aws-msk-iam-auth")
		}), "%v", source.Logins())
	}
	require.Equal(t, "from Java\nfrom Java\n", source.run("consume orders --offset earliest --count 2"))

	_, stderr, code := source.as("ann", slices.Concat([]string{"AWS_SECRET_ACCESS_KEY=wrong"}, java, []string{file})...)
	require.NotZero(t, code)
	require.Contains(t, stderr, "SignatureDoesNotMatch")
}
