package api

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
)

// refusalLogger returns a function that records a response, and returns what that has logged.
func refusalLogger(t *testing.T) func(kmsg.Request, kmsg.Response) string {
	var log strings.Builder
	h := New(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	t.Cleanup(func() { require.NoError(t, h.Close()) })
	return func(req kmsg.Request, resp kmsg.Response) string {
		log.Reset()
		h.recordErrors(&call{Conn: &Conn{Remote: "app:1"}, Request: wire.Request{Key: resp.Key()}}, req, resp)
		return log.String()
	}
}

func TestOnlyAClientsOwnFaultIsLogged(t *testing.T) {
	logged := refusalLogger(t)
	member := &kmsg.HeartbeatRequest{Group: "g", InstanceID: new("i")}
	require.Contains(t, logged(member, &kmsg.HeartbeatResponse{ErrorCode: codeFencedInstanceID}),
		"api=Heartbeat code=FENCED_INSTANCE_ID group=g group_instance_id=i client=app:1")
	fenced := &kmsg.AddPartitionsToTxnResponse{Topics: []kmsg.AddPartitionsToTxnResponseTopic{{
		Topic:      "t",
		Partitions: []kmsg.AddPartitionsToTxnResponseTopicPartition{{}, {ErrorCode: codeProducerFenced}},
	}}}
	require.Contains(t, logged(&kmsg.AddPartitionsToTxnRequest{TransactionalID: "x"}, fenced),
		"code=PRODUCER_FENCED transactional_id=x topic=t client=app:1")
	long := errorOutcome(codeUnsupportedAssignor, strings.Repeat("a", 30_000))
	require.Regexp(t, " error=a{500} ",
		logged(nil, &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: long.code, ErrorMessage: long.text}))

	for _, code := range []int16{
		codeNone, codeNotLeaderOrFollower, codeNotCoordinator, codeRebalanceInProgress, codeUnknownMemberID,
		codeMemberIDRequired, codeConcurrentTransactions, codeGroupAuthorizationFailed,
	} {
		require.Empty(t, logged(member, &kmsg.HeartbeatResponse{ErrorCode: code}))
	}
	require.False(t, isClientFault(wire.KeyFetch, codeCorruptMessage), "the broker's log is damaged")
	for code := range clientFaultAPIs {
		require.Contains(t, clientFaults, code)
	}
}

func TestEachCodeHasItsOwnLimitOfWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged := refusalLogger(t)
		join := func(group int, code int16) string {
			return logged(&kmsg.JoinGroupRequest{Group: strconv.Itoa(group)}, &kmsg.JoinGroupResponse{ErrorCode: code})
		}
		for group := range 2 * refusalWarningsMax {
			require.Equal(t, group < refusalWarningsMax, join(group, codeInvalidSessionTimeout) != "")
			require.Empty(t, join(group, codeInvalidSessionTimeout))
		}
		require.NotEmpty(t, join(0, codeInconsistentGroupProtocol))
		time.Sleep(refusalWarnInterval)
		require.Contains(t, join(0, codeInvalidSessionTimeout), "suppressed=1")
	})
}
