package operating

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestTheLogLevelChangesAtRunTime(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 1, nil)
	c.Add(map[string]string{"process.roles": "controller"}).Set("listeners", "CONTROLLER://"+c.Site(2).BindController)
	c.Start()
	one := c.Node(1)
	prints := func(want string, args ...string) {
		t.Helper()
		kit.Eventually(t, time.Minute, want, func() bool {
			stdout, _, code := one.CLI("", append([]string{"cluster", "log-level"}, args...)...)
			return code == 0 && stdout == want
		})
	}
	prints("node 1 logs at level INFO\nnode 2 logs at level INFO\n")
	prints("node 2 logs at level DEBUG\n", "debug", "--node", "2")
	require.Contains(t, c.Node(2).Log(), "from=INFO to=DEBUG")
	prints("node 1 logs at level ERROR\nnode 2 logs at level ERROR\n", "error")
	_, _, code := one.CLI("", "cluster", "log-level", "loud")
	require.Equal(t, 2, code)
	_, stderr, code := one.CLI("", "cluster", "log-level", "--node", "7")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "no node 7")

	conn := kit.Dial(t, one.Addr)
	alter := func(node, logger string, op kmsg.IncrementalAlterConfigOp, level string, validateOnly bool) error {
		req := &kmsg.IncrementalAlterConfigsRequest{
			Version:      1,
			ValidateOnly: validateOnly,
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: node,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: logger, Op: op, Value: &level}},
			}},
		}
		return kerr.ErrorForCode(conn.Call(req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
	}
	const set = kmsg.IncrementalAlterConfigOpSet
	require.Equal(t, kerr.InvalidRequest, alter("2", "root", set, "INFO", false))
	require.Equal(t, kerr.InvalidRequest, alter("1", "root", kmsg.IncrementalAlterConfigOpDelete, "", false))
	require.Equal(t, kerr.InvalidRequest, alter("1", "root", kmsg.IncrementalAlterConfigOpAppend, "INFO", false))
	require.Equal(t, kerr.InvalidConfig, alter("1", "kafka.server", set, "INFO", false))
	require.Equal(t, kerr.InvalidConfig, alter("1", "root", set, "info", false))
	require.NoError(t, alter("1", "root", set, "FATAL", false))
	require.NotContains(t, one.Log(), "to=FATAL", "a warning is below the level")
	require.NoError(t, alter("1", "root", set, "DEBUG", false))
	require.Contains(t, one.Log(), "from=FATAL to=DEBUG")
	require.NoError(t, alter("1", "root", set, "WARN", true))
	described := conn.Call(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
	}}}).(*kmsg.DescribeConfigsResponse).Resources[0].Configs
	require.Len(t, described, 1)
	require.Equal(t, []any{"root", "DEBUG", kmsg.ConfigSourceDynamicBrokerLoggerConfig}, []any{
		described[0].Name, *described[0].Value, described[0].Source,
	})

	c.Node(2).Kill()
	stdout, stderr, code := one.CLI("", "cluster", "log-level", "info")
	require.Equal(t, 1, code)
	require.Equal(t, "node 1 logs at level INFO\n", stdout)
	require.Contains(t, stderr, "node 2 did not answer")
}
