package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/chaos"
)

func (w *world) reset(to int64) {
	w.await("the reset succeeds", func() bool {
		answers, err := w.admin.AlterShareGroupOffsets(ctx, groupID, kadm.OffsetsList{{Topic: "jobs", At: to}}.Offsets())
		return err == nil && answers.Error() == nil
	})
}

func TestResetsAndDeletionsReachAnOpenSession(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		_, leader, _ := w.coordinator()
		w.create("jobs", []int32{leader})
		w.write(1, 5)
		w.reset(0)
		w.deleteRecords(2)
		w.is([2]int64{2, 3}, w.stored())
		ann := w.member("ann", leader)
		nothing := ann.request(10)
		nothing.MaxBytes = 0
		w.is("", w.said(ann.send(nothing)))
		w.is("2-2#1", ann.fetch(1))
		w.heartbeat("ann", -1)

		w.reset(1000)
		w.write(1, 3)
		w.is("5-5#1", ann.fetch(1))
		_, err := w.admin.DeleteShareGroupOffsets(ctx, groupID, "jobs")
		require.NoError(w, err)
		w.is("UNKNOWN_TOPIC_OR_PARTITION", ann.fetch(1))
		w.reset(3)
		w.is("3-3#1", ann.fetch(1))
		_, err = w.admin.DeleteGroup(ctx, groupID)
		require.NoError(w, err)
		w.is("UNKNOWN_TOPIC_OR_PARTITION", ann.fetch(1))
	})
}

func TestAResetDoesNotSkipOffsetsThatAreUsedAgain(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		_, first, second := w.coordinator()
		w.create("jobs", []int32{first, second}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		w.write(1, 5)
		w.Inject(chaos.Fault{Kind: chaos.Stop, Node: second})
		w.write(1, 5)
		w.reset(10)
		w.kill(first)
		w.Start(second, false)
		w.client = w.connect()
		w.write(1, 8)
		w.Start(first, false)
		require.NoError(w, w.AwaitReady(waitTimeout))
		w.await("the lag has the new records", func() bool { return w.stored() == [2]int64{5, 8} })
		w.is("5-12#1", w.member("bob", second).awaitRecords(20))
	})
}

var withACLs = map[string]string{
	"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"allow.everyone.if.no.acl.found": "true",
}

func TestARefusedTopicEndsNoWaitAndIsSeldomRepeated(t *testing.T) {
	run(t, 1, withACLs, func(w *world) {
		w.create("jobs", lone)
		secrets, err := w.admin.CreateTopic(ctx, 3, 1, nil, "secrets")
		require.NoError(w, err)
		_, err = w.admin.CreateACLs(ctx, kadm.NewACLs().Topics("secrets").Allow("User:other").Operations(kadm.OpRead).
			ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(w, err)
		w.AwaitMetadata()
		ann := w.member("ann", 1)
		denials := func(topics ...kmsg.ShareFetchRequestTopic) (n int) {
			req, began := ann.request(10), time.Now()
			req.Topics = topics
			for _, topic := range ann.send(req).Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode == kerr.TopicAuthorizationFailed.Code {
						n++
					}
				}
			}
			require.GreaterOrEqual(w, time.Since(began), 500*time.Millisecond)
			return n
		}
		three := []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}}
		w.is(3, denials(kmsg.ShareFetchRequestTopic{TopicID: secrets.ID, Partitions: three}))
		w.is(0, denials(kmsg.ShareFetchRequestTopic{TopicID: [16]byte{7}, Partitions: three}))
		w.is(0, denials(kmsg.ShareFetchRequestTopic{TopicID: w.jobs, Partitions: three[:1]}))
		elapse(10 * time.Second)
		w.is(1, denials())
		w.write(1, 1)
		w.is("0-0#1", ann.fetch(10))
	})
}

func TestARevokeReachesAWaitingFetch(t *testing.T) {
	run(t, 1, withACLs, func(w *world) {
		w.create("jobs", lone)
		ann := w.member("ann", 1)
		ann.wait = 15_000
		req := ann.request(10)
		ann.Send(req)
		elapse(time.Second)
		_, err := w.admin.CreateACLs(ctx, kadm.NewACLs().Groups(groupID).Allow("User:other").Operations(kadm.OpRead).
			ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(w, err)
		w.write(1, 1)
		resp, err := ann.Receive(req)
		require.NoError(w, err)
		w.is("GROUP_AUTHORIZATION_FAILED", w.said(resp.(*kmsg.ShareFetchResponse)))
	})
}
