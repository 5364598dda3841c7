package protocol

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestTheLoggedRemedyLetsAnOversizedGroupFinishItsRebalance(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"})
	c := kit.Dial(t, s.Addr)
	c.Call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	rebalance := func() error {
		joined := ask[*kmsg.JoinGroupResponse](c, joining("g", "", new("instance"), "t"))
		if joined.ErrorCode != 0 {
			return kerr.ErrorForCode(joined.ErrorCode)
		}
		m := membership{id: joined.MemberID, instance: "instance", generation: joined.Generation}
		req := syncing(5, "g", m, "range")
		req.GroupAssignment[0].MemberAssignment = make([]byte, 3<<20)
		return kerr.ErrorForCode(ask[*kmsg.SyncGroupResponse](c, req).ErrorCode)
	}
	var err error
	kit.Eventually(t, time.Minute, "the coordinator is loaded", func() bool {
		err = rebalance()
		return !kerr.IsRetriable(err)
	})
	require.ErrorIs(t, err, kerr.UnknownServerError)
	require.ErrorIs(t, rebalance(), kerr.UnknownServerError)

	line := regexp.MustCompile(`a group is too large to be stored.* group=g remedy="strandline ([^"]+)"`)
	kit.Eventually(t, time.Minute, "the log names the remedy", func() bool { return line.MatchString(s.Log()) })
	found := line.FindAllStringSubmatch(s.Log(), -1)
	require.Len(t, found, 1)
	_, problem, code := s.CLI("", strings.Fields(found[0][1])...)
	require.Zero(t, code, problem)
	kit.Eventually(t, time.Minute, "the partition has the new limit", func() bool { return rebalance() == nil })
}
