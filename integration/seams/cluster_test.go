package seams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/admin/report"
	"strandline/broker/extension"
	"strandline/integration/kit/sim"
	"strandline/tiering/flush"
	"strandline/tiering/recovery"
)

// The times are those of the fake clock of testing/synctest.
const (
	waitTimeout = 40 * time.Second
	pause       = 100 * time.Millisecond
)

var (
	ctx = context.Background()
	// errNotYet marks a state that passes.
	errNotYet = errors.New("not yet")
)

// cluster is a simulated cluster with a client that may do everything.
type cluster struct {
	*kadm.Client
	t      *testing.T
	name   string
	shape  sim.Plain
	sim    *sim.Cluster
	client *kgo.Client
	runs   int
	// ids holds the id that each topic got at its creation, here or on a predecessor.
	ids map[string]kadm.TopicID
	// accepted holds the records that the share group has accepted, likewise.
	accepted map[string]bool
	// schemas holds the schema that each id was given to, likewise.
	schemas map[int]string
}

func start(t *testing.T, name string, shape sim.Plain) *cluster {
	c := &cluster{
		t:        t,
		name:     name,
		shape:    shape,
		sim:      shape.Start(),
		ids:      map[string]kadm.TopicID{},
		accepted: map[string]bool{},
		schemas:  map[int]string{},
	}
	t.Cleanup(c.sim.Close)
	c.client = c.connect(c.sim.Address(1))
	t.Cleanup(c.client.Close)
	c.Client = kadm.NewClient(c.client)
	require.NoError(t, c.sim.AwaitReady(waitTimeout))
	return c
}

func (c *cluster) restart() {
	c.sim.Restart()
	require.NoError(c.t, c.sim.AwaitReady(waitTimeout))
}

func (c *cluster) connect(address string, more ...kgo.Opt) *kgo.Client {
	versions := kversion.Stable()
	// the last ones with topic names
	for key, version := range map[kmsg.Key]int16{kmsg.Produce: 12, kmsg.Fetch: 12, kmsg.TxnOffsetCommit: 5} {
		versions.SetMaxKeyVersion(key.Int16(), version)
	}
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(address), kgo.MaxVersions(versions),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return c.sim.Dial(ctx, address) }))...)
	require.NoError(c.t, err)
	return client
}

// await repeats try while its error may pass. Any other error ends the test.
func (c *cluster) await(what string, try func() error) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(pause) {
		err := try()
		if err == nil {
			return
		}
		passes := errors.Is(err, errNotYet) || kgo.IsRetryableBrokerErr(err) ||
			errors.Is(err, kerr.ConcurrentTransactions) || kerr.IsRetriable(err)
		if !passes || time.Since(began) > waitTimeout {
			c.t.Fatalf("%s, on %s: %v", what, c.name, err)
		}
	}
}

// get is await for a call of kadm or kmsg. It returns an answer without an error in it.
func get[T any](c *cluster, call func() (T, error)) (answer T) {
	c.t.Helper()
	c.await("a request", func() (err error) {
		answer, err = call()
		if err = refusal(answer, err); err != nil {
			return fmt.Errorf("%w in %T%+[2]v", err, answer)
		}
		return nil
	})
	return answer
}

// refusal returns err, or else the first error in an answer of kadm or kmsg.
func refusal(answer any, err error) error {
	var search func(name string, v reflect.Value)
	search = func(name string, v reflect.Value) {
		switch kind := v.Kind(); {
		case err != nil:
		case name == "Err":
			err, _ = v.Interface().(error)
		case name == "ErrorCode":
			err = kerr.ErrorForCode(int16(v.Int()))
		case kind == reflect.Pointer:
			search("", v.Elem())
		case kind == reflect.Struct:
			for field, inner := range v.Fields() {
				search(field.Name, inner)
			}
		case kind == reflect.Map, kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
			for _, inner := range v.Seq2() {
				search("", inner)
			}
		}
	}
	search("", reflect.ValueOf(answer))
	return err
}

// topics returns the topics that clients can write to.
func (c *cluster) topics() kadm.TopicDetails {
	topics := c.allTopics()
	maps.DeleteFunc(topics, func(name string, _ kadm.TopicDetail) bool { return isMirrored(name) })
	return topics
}

// allTopics returns all but the internal topics, once each partition has a leader.
func (c *cluster) allTopics() kadm.TopicDetails {
	// that bypasses the client's cache
	return get(c, func() (kadm.TopicDetails, error) { return c.ListTopics(kadm.WithAuthorizedOps(ctx)) })
}

// leader returns the connection to a partition's leader.
func (c *cluster) leader(topic string, partition int32) *kgo.Broker {
	return c.client.Broker(int(c.allTopics()[topic].Partitions[partition].Leader))
}

// act sends the request of a `strandline tier` command.
func (c *cluster) act(path string, into any) {
	c.t.Helper()
	c.actWithBody(path, nil, into)
}

func (c *cluster) actWithBody(path string, body, into any) {
	c.t.Helper()
	require.NoError(c.t, c.tryAct(path, body, into), "%s on %s", path, c.name)
}

// tryAct is actWithBody for a request that may be refused.
func (c *cluster) tryAct(path string, body, into any) error {
	c.t.Helper()
	req := kmsg.NewPtrElectLeadersRequest()
	if body != nil {
		data, err := json.Marshal(body)
		require.NoError(c.t, err)
		req.UnknownTags.Set(extension.ActionBodyTag, data)
	}
	req.ElectionType, req.Topics = extension.AdminActionElectionType, []kmsg.ElectLeadersRequestTopic{}
	req.UnknownTags.Set(extension.Tag, []byte(path))
	resp, err := req.RequestWith(ctx, c.client.SeedBrokers()[0])
	require.NoError(c.t, err)
	return decodeStatus(&resp.UnknownTags, into)
}

func (c *cluster) readStatus(path string, tags *kmsg.Tags, into any) {
	c.t.Helper()
	require.NoError(c.t, decodeStatus(tags, into), "%s on %s", path, c.name)
}

func decodeStatus(tags *kmsg.Tags, into any) error {
	var response report.StatusResponse
	if err := json.Unmarshal(extension.TagOf(tags), &response); err != nil {
		return err
	}
	if response.Error != "" {
		return errors.New(response.Error)
	}
	return json.Unmarshal(response.Body, into)
}

// flush is `tier flush`. It may leave out only whole topics, as it does untiered ones.
func (c *cluster) flush() {
	c.runs++
	c.await("flushing", func() error {
		var f flush.Progress
		c.act(fmt.Sprintf("%s?run=%d", flush.Path, c.runs), &f)
		if !f.Done {
			return fmt.Errorf("%w: %s", errNotYet, f.Waiting)
		}
		for _, gap := range f.NotCovered {
			require.Negative(c.t, gap.Partition, "the flush of %s leaves out %+v", c.name, gap)
		}
		return nil
	})
}

// recover is `tier recover --execute`, of the given topics or of everything.
func (c *cluster) recover(topics ...string) *recovery.Plan {
	return c.execute(recovery.RecoverPath, recovery.Request{Execute: true, Names: topics})
}

// execute waits for the end of a recovery or an attachment.
func (c *cluster) execute(path string, req recovery.Request) (plan *recovery.Plan) {
	c.runs++
	query := req.Query(fmt.Sprint(c.runs))
	c.await(fmt.Sprint(path, " of ", req.Names), func() error {
		var p recovery.Progress
		switch c.act(path+"?"+query.Encode(), &p); p.State {
		case recovery.Running:
			return fmt.Errorf("%w: %s", errNotYet, p.Step)
		case recovery.Failed:
			return errors.New(p.Error)
		}
		plan = p.Plan
		return nil
	})
	c.sim.AwaitMetadata()
	return plan
}

// resume is `tier resume`.
func (c *cluster) resume() {
	c.act(recovery.ResumePath, new(recovery.ResumeResponse))
	c.sim.AwaitMetadata()
}
