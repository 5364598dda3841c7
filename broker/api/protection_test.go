package api_test

import (
	"bytes"
	"context"
	"log/slog"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/security/audit"
	"strandline/broker/security/authorizer"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestDeleteRecordsLearnsOfProtectionFirst(t *testing.T) {
	var k *kit
	var reachable atomic.Bool
	k = newKit(t, nil, func(cfg *api.Config) {
		cfg.CatchUp = func(ctx context.Context) error {
			if !reachable.Load() {
				return request.ErrNotController
			}
			_, err := k.Submit(ctx, request.AlterConfigs{Resources: []request.AlterConfig{{
				Kind: request.TopicResource,
				Name: "t",
				Ops:  []request.ConfigOp{{Key: config.ProtectionKey, Value: "true"}},
			}}})
			return err
		}
	})
	k.topic("t", 1)
	k.mu.Lock()
	k.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel}, command.NodeRegistered{})
	k.mu.Unlock()
	c := k.dial()
	require.Equal(t, kerr.RequestTimedOut.Code, trimCode(c))
	reachable.Store(true)
	require.Equal(t, kerr.PolicyViolation.Code, trimCode(c))
}

// trimCode deletes all records of t-0, and returns the error code.
func trimCode(c *client) int16 {
	all := []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}
	req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: all}}}
	return ask[*kmsg.DeleteRecordsResponse](c, req, 2).Topics[0].Partitions[0].ErrorCode
}

type confirmedLease struct {
	witnessed
	confirmed bool
}

func (l *confirmedLease) LeadsConfirmed(cluster.TopicPartition) bool { return l.confirmed }

func TestDeleteRecordsWithoutAController(t *testing.T) {
	for _, row := range []struct {
		confirmed bool
		protected string
		want      int16
	}{
		{true, "false", 0},
		{true, "true", kerr.PolicyViolation.Code},
		{false, "false", kerr.RequestTimedOut.Code},
	} {
		k := newKit(t, nil, func(cfg *api.Config) {
			cfg.Leadership = &confirmedLease{confirmed: row.confirmed}
			cfg.CatchUp = func(context.Context) error { return request.ErrNotController }
		})
		k.topic("t", 1)
		c := k.dial()
		require.Zero(t, setProtection(c, row.protected).ErrorCode)
		k.mu.Lock()
		k.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		k.apply(command.NodeRegistered{Node: request.Node{ID: self + 1, MaxLevel: command.Level}})
		k.mu.Unlock()
		require.Equal(t, row.want, trimCode(c), "%+v", row)
	}
}

func TestAnUnconfirmedProtectionIsNotAcknowledged(t *testing.T) {
	k := newKit(t, nil, func(cfg *api.Config) {
		cfg.AwaitProtection = func(_ context.Context, topics []string) map[string]error {
			errs := map[string]error{}
			for _, topic := range topics {
				errs[topic] = request.ErrOutcomeUnknown
			}
			return errs
		}
	})
	k.topic("t", 1)
	c := k.dial()
	for range 2 {
		require.Equal(t, kerr.RequestTimedOut.Code, setProtection(c, "true").ErrorCode)
	}
	require.Zero(t, setProtection(c, "false").ErrorCode)
}

// auditLines collects the lines of an audit log.
type auditLines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *auditLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

// take returns the lines since the last call.
func (l *auditLines) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

func (l *auditLines) attach(cfg *api.Config) {
	cfg.Audit = audit.New(slog.New(slog.NewTextHandler(l, nil)), prometheus.NewRegistry())
}

func setProtection(c *client, value string) kmsg.AlterConfigsResponseResource {
	req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: config.ProtectionKey, Value: &value}},
	}}}
	return ask[*kmsg.AlterConfigsResponse](c, req, 1).Resources[0]
}

func TestTheAuditLogTellsALiftingFromARepetition(t *testing.T) {
	var lines auditLines
	k := newKit(t, nil, lines.attach)
	k.topic("t", 1)
	c := k.dial()
	require.Zero(t, setProtection(c, "true").ErrorCode)
	require.NotContains(t, lines.take(), ", was ")
	for _, was := range []string{"true", "false"} {
		require.Zero(t, setProtection(c, "false").ErrorCode)
		require.Contains(t, lines.take(), "topic t, deletion.protection=false, was "+was)
	}
}

func TestALongRefusalFitsAnOldResponse(t *testing.T) {
	k := newKit(t, nil)
	k.mu.Lock()
	k.refuse = request.Refuse(request.ErrInvalidConfig, "%s", strings.Repeat("é", 20000))
	k.mu.Unlock()
	answer := setProtection(k.dial(), "true")
	require.NotNil(t, answer.ErrorMessage)
	require.Len(t, *answer.ErrorMessage, math.MaxInt16)
	require.True(t, strings.HasSuffix(*answer.ErrorMessage, "é... (shortened)"))
}

func TestARefusedAutomaticCreationIsNoAuditedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the response waits only three seconds for the creation
		var lines auditLines
		k := newKitOn(t, memnet.New().Host("broker"), nil, lines.attach, func(cfg *api.Config) {
			cfg.Authorizer = authorizer.New(config.Broker{Authorizer: true, AllowIfNoACL: true},
				func() (none access.Table[access.ACL]) { return none }, nil)
			cfg.Authorizer.MarkLoaded()
		})
		c := k.dial()
		require.Equal(t, []int16{0}, topicCodes(c, 12, true, "ok"))
		require.Contains(t, lines.take(), `item="topic ok"`)
		k.mu.Lock()
		k.refuse = request.ErrPolicyViolation
		k.mu.Unlock()
		require.Equal(t, []int16{kerr.UnknownTopicOrPartition.Code}, topicCodes(c, 12, true, "no"))
		require.Empty(t, lines.take())
	})
}
