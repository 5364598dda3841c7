package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"strandline/integration/kit"
)

const schemasTopic = "_strandline_schemas"

// startRegistries starts three nodes, and returns a client of each one's registry.
func startRegistries(t *testing.T) (c *kit.Cluster, registries []*sr.Client) {
	c = kit.NewCluster(t, 3, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	for _, node := range c.Nodes {
		url := "http://" + kit.FreeAddr(t)
		node.Set("schema.registry.listeners", url)
		client, err := sr.NewClient(sr.URLs(url))
		require.NoError(t, err)
		registries = append(registries, client)
	}
	c.Start()
	return c, registries
}

func numberedSchema(n int) sr.Schema {
	return sr.Schema{
		Schema: fmt.Sprintf(`{"type":"record","name":"r","fields":[{"name":"f%d","type":"int","default":0}]}`, n),
	}
}

// Karapace 876: two schemas got one id.
func TestConcurrentRegistrationsUnderKills(t *testing.T) {
	t.Parallel()
	const subjects = 50
	total := 400
	if kit.Long() {
		total = 1000
	}
	c, registries := startRegistries(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*kit.ClusterTimeout)
	defer cancel()
	ids := make([]int, total)
	var done atomic.Int32
	var writers sync.WaitGroup
	for w := range 100 {
		writers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 0))
			for n := w; n < total && ctx.Err() == nil; {
				id, err := registries[rng.IntN(3)].RegisterSchema(ctx, fmt.Sprint("s", n%subjects), numberedSchema(n), -1, -1)
				if err == nil {
					ids[n], n = id, n+100
					done.Add(1)
				}
			}
		})
	}
	for kill := range 3 {
		kit.Eventually(t, kit.ClusterTimeout, "registrations go on", func() bool { return int(done.Load()) > kill*total/4 })
		leader := c.Leader(schemasTopic, 0)
		c.Node(leader).Kill()
		c.Start(leader)
	}
	writers.Wait()
	require.NoError(t, ctx.Err())
	c.KillAll()
	c.Start()

	for _, registry := range registries {
		var all []sr.SubjectSchema
		kit.Eventually(t, kit.ClusterTimeout, "the registry answers", func() bool {
			var err error
			all, err = registry.AllSchemas(ctx)
			return err == nil
		})
		byID := map[int]string{}
		for _, s := range all {
			byID[s.ID] = s.Schema.Schema
			require.LessOrEqual(t, s.Version, total/subjects, "a repeated request adds no version")
		}
		require.Len(t, all, total)
		for n, id := range ids {
			require.JSONEq(t, numberedSchema(n).Schema, byID[id], "id %d", id)
		}
	}
}

func TestTheRegistryIsCurrentAndItsTopicIsProtected(t *testing.T) {
	t.Parallel()
	c, registries := startRegistries(t)
	ctx, admin := t.Context(), kadm.NewClient(c.Client())
	_, err := admin.CreateTopic(ctx, 1, 1, nil, schemasTopic)
	require.ErrorIs(t, err, kerr.InvalidTopicException)
	var id int
	for n := range 30 {
		kit.Eventually(t, kit.ClusterTimeout, "a registration succeeds", func() bool {
			id, err = registries[n%3].RegisterSchema(ctx, "a", numberedSchema(n), -1, -1)
			return err == nil
		})
		latest, err := registries[(n+1)%3].SchemaByVersion(ctx, "a", -1)
		require.NoError(t, err)
		require.Equal(t, id, latest.ID)
	}

	require.ErrorIs(t, c.Client().ProduceSync(ctx, &kgo.Record{Topic: schemasTopic, Value: []byte("{}")}).FirstErr(),
		kerr.InvalidTopicException)
	_, err = admin.DeleteTopic(ctx, schemasTopic)
	require.ErrorIs(t, err, kerr.InvalidTopicException)
	grown, _ := admin.CreatePartitions(ctx, 1, schemasTopic)
	require.ErrorIs(t, grown.Error(), kerr.InvalidTopicException)
	trimmed, _ := admin.DeleteRecords(ctx, kadm.Offsets{schemasTopic: {0: {Topic: schemasTopic, At: 1}}})
	require.ErrorIs(t, trimmed.Error(), kerr.InvalidTopicException)
	for key, value := range map[string]string{
		"retention.ms":            "1",
		"cleanup.policy":          "compact",
		"remote.log.copy.disable": "true",
		"local.retention.bytes":   "1",
	} {
		altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, schemasTopic)
		require.NoError(t, err)
		require.ErrorIs(t, altered[0].Err, kerr.InvalidConfig, key)
	}

	// Without a quorum, a node serves the ids that it knows, and calls no other unknown.
	_, err = registries[0].SchemaByID(ctx, id)
	require.NoError(t, err)
	c.Node(2).Kill()
	c.Node(3).Kill()
	_, err = registries[0].SchemaByID(ctx, id)
	require.NoError(t, err)
	if kit.AllCases() {
		// The refusal takes eight seconds, and this library waits only five by default.
		patient, err := sr.NewClient(append(registries[0].Opts(), sr.HTTPClient(&http.Client{}))...)
		require.NoError(t, err)
		_, err = patient.SchemaByID(ctx, id+1)
		require.ErrorContains(t, err, "cannot answer now")
	}
}
