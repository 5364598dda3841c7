package security

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

const (
	payrollRecords = "1\n2\n3\n"
	grantToAnn     = "acl grant --principal ann --operation Read --topic payroll"
	// exposedAdmin exposes a node of a kit.Cluster, whose other addresses are fixed.
	exposedAdmin = "http://0.0.0.0:0"
)

// withAuthorizer leaves the test's own commands every right.
var withAuthorizer = map[string]string{
	"authorizer.class.name": config.StandardAuthorizer,
	"super.users":           "User:ANONYMOUS",
}

var onAllAddresses = map[string]string{
	"listeners":            "PLAINTEXT://:0",
	"advertised.listeners": "PLAINTEXT://127.0.0.1:0",
}

// withLogins has a listener on loopback for the test's own commands.
var withLogins = map[string]string{
	"listeners":               "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://:0",
	"advertised.listeners":    "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
	"sasl.enabled.mechanisms": "SCRAM-SHA-512",
}

func setAll(s *kit.Server, layers ...map[string]string) *kit.Server {
	for _, layer := range layers {
		for key, value := range layer {
			s.Set(key, value)
		}
	}
	return s
}

func dropAuthorizer(s *kit.Server) {
	for key := range withAuthorizer {
		s.Set(key, "-")
	}
}

// commandEnds runs a command without quoted words, and returns all its output.
func commandEnds(t *testing.T, s *kit.Server, code int, line string) string {
	t.Helper()
	out, errOut, got := s.CLI(payrollRecords, strings.Fields(line)...)
	require.Equal(t, code, got, "%s: %s%s", line, out, errOut)
	return out + errOut
}

func requirePayroll(t *testing.T, s *kit.Server) {
	t.Helper()
	out, errOut, _ := s.CLI("", "consume", "payroll", "--exit-at-end")
	require.Equal(t, payrollRecords, out, errOut)
}

// linesOf returns the settings that a refusal prints.
func linesOf(t *testing.T, refusal string) map[string]string {
	t.Helper()
	lines := map[string]string{}
	for _, match := range regexp.MustCompile(`(?m)^ +([a-z.]+)=(\S+)$`).FindAllStringSubmatch(refusal, -1) {
		lines[match[1]] = match[2]
	}
	require.NotEmpty(t, lines, refusal)
	return lines
}

// awaitRefusal waits until a broker has ended because of ACLs, and returns the settings that it has printed.
func awaitRefusal(t *testing.T, s *kit.Server) map[string]string {
	t.Helper()
	require.Equal(t, 2, s.Wait(kit.ClusterTimeout))
	require.Contains(t, s.Log(), "the cluster has ACLs, but this broker has no authorizer")
	return linesOf(t, s.Log())
}

// stoppedWithPayroll returns a stopped broker with an ACL and uploaded records, and its store.
func stoppedWithPayroll(t *testing.T) (s *kit.Server, store string) {
	store = "file://" + t.TempDir()
	s = setAll(kit.New(t, t.TempDir(), map[string]string{"remote.store.url": store}), withAuthorizer)
	s.MustStart()
	for _, line := range []string{"topic create payroll", "produce payroll", grantToAnn, "tier flush"} {
		commandEnds(t, s, 0, line)
	}
	require.Zero(t, s.Stop())
	return s, store
}

func TestABrokerWithoutItsAuthorizerStartsOnlyOnLoopbackOrOnPurpose(t *testing.T) {
	t.Parallel()
	s, _ := stoppedWithPayroll(t)
	dropAuthorizer(s)
	s.MustStart()
	require.Contains(t, s.Log(), "so its clients may do everything")
	s.Kill()

	setAll(s, onAllAddresses).Spawn()
	setAll(s, awaitRefusal(t, s)).MustStart()
	requirePayroll(t, s)
}

// Without any ACL, only super users can read. Attached topics and those of `tier recover --topic` come without ACLs too.
func TestABrokerWithoutACLsCannotLoseItsAuthorizer(t *testing.T) {
	t.Parallel()
	s := setAll(kit.New(t, t.TempDir(), nil), withAuthorizer)
	s.MustStart()
	commandEnds(t, s, 0, "topic create payroll")
	commandEnds(t, s, 0, "produce payroll")
	require.Zero(t, s.Stop())
	dropAuthorizer(s)
	s.MustStart()
	require.Zero(t, s.Stop())

	setAll(s, onAllAddresses).Spawn()
	require.Equal(t, 2, s.Wait(kit.ClusterTimeout))
	require.Contains(t, s.Log(), "this broker had an authorizer, but has none now")
	setAll(s, linesOf(t, s.Log())).MustStart()
	requirePayroll(t, s)
}

func TestABrokerCannotLoseItsLogins(t *testing.T) {
	t.Parallel()
	store := map[string]string{"remote.store.url": "file://" + t.TempDir()}
	s := setAll(kit.New(t, t.TempDir(), store), withLogins)
	s.MustStart()
	for _, line := range []string{"topic create payroll", "produce payroll", "tier flush"} {
		commandEnds(t, s, 0, line)
	}
	require.Zero(t, s.Stop())

	recovered := setAll(kit.New(t, t.TempDir(), store), onAllAddresses)
	recovered.MustStart()
	require.Contains(t, commandEnds(t, recovered, 1, "tier recover --execute"), "records that logins protected")
	setAll(recovered, withLogins).Restart(false)
	commandEnds(t, recovered, 0, "tier recover --execute")
	require.Zero(t, recovered.Stop())

	setAll(recovered, onAllAddresses).Spawn()
	require.Equal(t, 2, recovered.Wait(kit.ClusterTimeout))
	require.Contains(t, recovered.Log(), "this broker asked every client for a login")
	setAll(recovered, linesOf(t, recovered.Log())).MustStart()
	requirePayroll(t, recovered)
}

// The previous release must not take the mark of a broker with logins for that of an authorizer.
func TestABrokerWithLoginsGoesBack(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	s := setAll(kit.New(t, t.TempDir(), nil), withLogins)
	s.MustStart()
	commandEnds(t, s, 0, "topic create payroll")
	commandEnds(t, s, 0, "produce payroll")
	require.Zero(t, s.Stop())

	s.Build = previous
	s.MustStart()
	requirePayroll(t, s)
}

func TestOneBrokerOfThreeCannotDropTheACLs(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, withAuthorizer)
	for _, node := range c.Nodes {
		// The freeze below must end a session, but a stall of a busy machine must not: it would let the first ACL in.
		node.Set("broker.session.timeout.ms", "15000")
	}
	open := c.Node(3)
	dropAuthorizer(open)
	open.Set("admin.listeners", exposedAdmin)
	c.Start()
	c.CreateTopic("payroll", 1, 3)
	first := c.Client().Broker(1) // a command may choose the broker without an authorizer
	createACL := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		resp, err := (&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType:        kmsg.ACLResourceTypeTopic,
			ResourceName:        "payroll",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal:           "User:ann",
			Host:                "*",
			Operation:           kmsg.ACLOperationRead,
			PermissionType:      kmsg.ACLPermissionTypeAllow,
		}}}).RequestWith(ctx, first)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Results[0].ErrorCode)
	}
	kit.Eventually(t, kit.ClusterTimeout, "the exposed broker keeps ACLs out", func() bool {
		err := createACL()
		require.Error(t, err)
		return errors.Is(err, kerr.PolicyViolation)
	})

	open.Freeze()
	kit.Eventually(t, kit.ClusterTimeout, "the frozen broker is fenced, and no obstacle to an ACL", func() bool {
		return createACL() == nil
	})
	open.Signal(syscall.SIGCONT)
	awaitRefusal(t, open)

	c.Wipe(3) // so that only the other nodes know of the ACL
	open.Spawn()
	lines := awaitRefusal(t, open)
	require.NoDirExists(t, filepath.Join(open.Dir, "logs", "payroll-0"))
	setAll(open, lines).MustStart()
	c.AwaitInSync("payroll")
	require.Zero(t, open.Stop())

	c.KillAll() // a broker that has lost its keys reaches no other node
	for key := range lines {
		open.Set(key, "-")
	}
	open.Spawn()
	awaitRefusal(t, open)
}

func TestARecoveryOrAttachmentDropsACLsOnlyOnPurpose(t *testing.T) {
	t.Parallel()
	_, store := stoppedWithPayroll(t)
	for _, c := range []struct{ key, command string }{
		{"remote.attach.url", "tier attach --execute"},
		{"remote.store.url", "tier recover --execute"},
	} {
		s := setAll(kit.New(t, t.TempDir(), map[string]string{c.key: store}), onAllAddresses)
		s.MustStart()
		commandEnds(t, s, 1, c.command+" --topic payroll")
		lines := linesOf(t, commandEnds(t, s, 1, c.command))
		require.NotContains(t, commandEnds(t, s, 0, "topic list"), "payroll")

		setAll(s, lines).Restart(false)
		commandEnds(t, s, 0, c.command)
		requirePayroll(t, s)
	}
}

// The source has an authorizer and no ACL, so nothing but the mark in its backup says that it was closed.
func TestClosedTopicsThatArriveOnLoopbackAreExposedOnlyOnPurpose(t *testing.T) {
	t.Parallel()
	store := "file://" + t.TempDir()
	source := setAll(kit.New(t, t.TempDir(), map[string]string{"remote.store.url": store}), withAuthorizer)
	source.MustStart()
	for _, line := range []string{"topic create payroll", "produce payroll", "tier flush"} {
		commandEnds(t, source, 0, line)
	}
	restore := fmt.Sprintf("topic restore payroll --as-of @%d --to copy --execute --set remote.store.url=%s",
		time.Now().UnixMilli(), store)
	require.Zero(t, source.Stop())
	target := setAll(kit.New(t, t.TempDir(), nil), onAllAddresses)
	target.MustStart()
	require.Contains(t, commandEnds(t, target, 1, restore), "has ACLs or an authorizer")
	require.Zero(t, target.Stop())

	for _, c := range []struct{ key, command string }{
		{"remote.attach.url", "tier attach --execute"},
		{"remote.store.url", "tier recover --execute --topic payroll"},
	} {
		exposed := setAll(kit.New(t, t.TempDir(), map[string]string{c.key: store}), onAllAddresses)
		exposed.MustStart()
		require.Contains(t, commandEnds(t, exposed, 1, c.command), "records that an authorizer protected")
		require.Zero(t, exposed.Stop())

		s := kit.New(t, t.TempDir(), map[string]string{c.key: store})
		s.MustStart()
		commandEnds(t, s, 0, c.command)
		require.Zero(t, s.Stop())
		setAll(s, onAllAddresses).Spawn()
		require.Equal(t, 2, s.Wait(kit.ClusterTimeout))
		require.Contains(t, s.Log(), "the cluster has taken topics from one with ACLs or an authorizer")
		setAll(s, linesOf(t, s.Log())).MustStart()
		requirePayroll(t, s)
	}
}

func TestAControllerCannotLoseItsSecuritySettings(t *testing.T) {
	t.Parallel()
	logins := map[string]string{
		"listener.security.protocol.map":                  "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms":                         "PLAIN",
		"sasl.mechanism.controller.protocol":              "PLAIN",
		"listener.name.controller.plain.sasl.jaas.config": nodesPlain,
	}
	c := kit.NewCluster(t, 1, logins)
	controller := c.Node(1)
	controller.Set("process.roles", "controller")
	controller.Set("listeners", "CONTROLLER://"+strings.TrimPrefix(c.Site(1).Controller, "127.0.0.1"))
	broker := c.Add(map[string]string{"process.roles": "broker"})
	broker.Set("listeners", "PLAINTEXT://"+c.Site(2).Client)
	c.Start()
	commandEnds(t, broker, 0, "topic create payroll")
	commandEnds(t, broker, 0, "produce payroll")
	c.KillAll()

	for key := range logins {
		controller.Set(key, "-")
		broker.Set(key, "-")
	}
	controller.Spawn()
	require.Equal(t, 2, controller.Wait(kit.ClusterTimeout))
	require.Contains(t, controller.Log(), "this one has neither")
	setAll(controller, linesOf(t, controller.Log()))
	c.Start()
	requirePayroll(t, broker)
}

func TestAStartClosesFoldersThatOtherUsersCouldRead(t *testing.T) {
	t.Parallel()
	s, store := stoppedWithPayroll(t)
	folders := []string{strings.TrimPrefix(store, "file://")}
	for _, name := range []string{"logs", "metadata", "cache"} {
		folders = append(folders, filepath.Join(s.Dir, name))
	}
	for _, folder := range folders {
		require.NoError(t, filepath.Walk(folder, func(name string, info fs.FileInfo, err error) error {
			require.NoError(t, err)
			require.Zero(t, info.Mode()&0o007, name)
			return os.Chmod(name, info.Mode()|0o005)
		}))
	}
	s.MustStart()
	for _, folder := range folders {
		info, err := os.Stat(folder)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o007, folder)
	}
	requirePayroll(t, s)
}
