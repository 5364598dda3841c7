package status

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

func TestStatusRequestsNeedTheirRights(t *testing.T) {
	bubble(t, func(k *kit) {
		k.topic("shop", images.Healthy(1))
		k.topic("payroll", images.Healthy(1))
		k.mayDescribe(nil)
		for path := range endpoints {
			open := path == report.WhoamiPath || path == report.QueuesPath || path == report.TraitsPath ||
				path == report.RecordCountsPath || path == report.OtherTimesPath || path == report.OtherKeysPath
			open = open || path == report.UndoPath || path == report.PrepareTrimPath || path == report.GroupRebalancesPath
			open = open || path == report.HistoryPath || path == report.ExpiryPath
			assert.Equal(k, open, k.get(path).Status != http.StatusForbidden, path)
		}
		k.mayDescribe(map[access.ResourceType]string{access.Cluster: access.ClusterName, access.Topic: "shop"})
		require.Equal(k, http.StatusForbidden, k.get(report.ClientsPath).Status)
		require.Equal(k, http.StatusForbidden, k.get(report.ConnectedClientsPath).Status)
		require.Empty(k, fetch[report.Topic](k, report.TopicPath+"?topic=shop").Retention, "settings need DescribeConfigs")
		require.Equal(k, "remote.recovery.window.ms is 0", fetch[report.Undo](k, report.UndoPath+"?topic=shop").Obstacle)
		require.Equal(k, http.StatusForbidden, k.get(report.UndoPath+"?topic=payroll").Status)
		require.Contains(k, k.get(report.PrepareTrimPath+"?topic=shop&starts={}&timeoutMs=1").Error, "needs Delete")
		hidden := k.get(report.TopicPath + "?topic=payroll")
		require.Equal(k, http.StatusForbidden, hidden.Status)
		require.Equal(k, hidden, k.get(report.TopicPath+"?topic=absent"), "the answer does not tell whether a topic exists")
	})
}

func TestNoResponseNamesAHiddenTopic(t *testing.T) {
	bubble(t, func(k *kit) {
		tp := k.topic("payroll", movingTo3, leaderless(1), images.Healthy(1))
		k.Apply(command.MovementSet{Movement: request.Movement{Drained: ids{1}}})
		k.meta.moves = request.MovesStatus{
			Moving: []request.Move{{Partition: tp}},
			Waits:  []request.Wait{{Cause: request.WaitOffline, Message: "payroll-1"}},
		}
		k.answer(1, sizesCall.method, map[string]int64{tp.Topic.String(): 1})
		k.answer(1, tierCall.method, report.Tier{Store: report.Store{LastErrorFindings: findingsOf("any", "payroll-0")}})
		k.answer(1, report.ProbeMethod, report.ProbeResult{Serving: true, StoreError: "payroll-0"})
		for topic, shown := range map[string]bool{"*": true, "shop": false} {
			k.mayDescribe(map[access.ResourceType]string{access.Cluster: access.ClusterName, access.Topic: topic})
			for _, path := range []string{
				report.ClusterPath, report.TierPath, report.SizesPath, report.MovesPath, report.RebalancePlanPath,
			} {
				body := string(fetch[json.RawMessage](k, path))
				assert.Equal(k, shown, strings.Contains(body, "payroll") ||
					strings.Contains(body, tp.Topic.String()), "%s: %s", path, body)
			}
		}
	})
}
