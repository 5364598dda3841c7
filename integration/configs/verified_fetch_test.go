package configs

import (
	"bytes"
	"context"
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// verifiedFetches changes a value in local segments that the store has too, and looks at who gets the wrong value.
func verifiedFetches(t *testing.T) {
	refused(t, "fetch.verify.checksums", "fetch.verify.checksums=sometimes")
	for _, c := range []struct {
		settings       []string
		plaintext, tls bool
	}{
		{plaintext: true, tls: true},
		{settings: []string{"fetch.verify.checksums=tls"}, tls: true},
		{settings: []string{"fetch.verify.checksums=never"}},
	} {
		n := withTLS(t, c.settings...)
		topics := n.withWrongLocalValues(4)
		socket, err := tls.Dial("tcp", n.tlsAddr, n.ca.Client())
		require.NoError(t, err)
		require.Equal(t, c.plaintext, n.fetchesSoundValue(kit.Dial(t, n.Addr), topics[0]), c.settings)
		require.Equal(t, c.tls, n.fetchesSoundValue(kit.NewRaw(t, socket), topics[1]), c.settings)
		if c.settings == nil {
			require.Equal(t, soundValue, n.takeFromQueue(topics[2]))
			n.checkFailureBesideSoundTopic(kit.NewRaw(t, socket), topics[3])
		}
	}
}

// soundValue is too large for the buffer of a response, so under TLS it is verified while that is sent.
var soundValue = bytes.Repeat([]byte("x"), 30_000)

// withWrongLocalValues returns topics with one uploaded record each. It restarts the broker.
func (s secured) withWrongLocalValues(count int) (topics []string) {
	for range count {
		topic := s.create(1, "remote.storage.enable=true")
		s.write(topic, 1, len(soundValue), time.Now())
		topics = append(topics, topic)
	}
	_, stderr, code := s.CLI("", "tier", "flush")
	require.Zero(s.t, code, stderr)
	require.Zero(s.t, s.Stop())
	for _, topic := range topics {
		name := filepath.Join(s.Dir, "logs", topic+"-0", slices.Min(s.files(topic, 0, ".log")))
		data, err := os.ReadFile(name)
		require.NoError(s.t, err)
		data[bytes.Index(data, soundValue)+len(soundValue)/2] ^= 1
		require.NoError(s.t, os.WriteFile(name, data, 0o600))
	}
	s.MustStart()
	return topics
}

// fetchesSoundValue judges the first response that has records.
func (s secured) fetchesSoundValue(conn *kit.Raw, topic string) bool {
	var batches []byte
	s.eventually("a fetch returns records", func() bool {
		p := conn.Call(kit.Fetch(12, topic, 0, 0, 1<<20)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		batches = p.RecordBatches
		return p.ErrorCode == 0 && len(batches) > 0
	})
	return bytes.Contains(batches, soundValue)
}

// checkFailureBesideSoundTopic looks at the response in which a damaged topic is first read under TLS.
func (s secured) checkFailureBesideSoundTopic(conn *kit.Raw, damaged string) {
	sound := s.create(1)
	s.write(sound, 1, len(soundValue), time.Now())
	s.writable(damaged, 1)
	req := kit.Fetch(12, damaged, 0, 0, 1<<20)
	req.Topics = append(req.Topics, kit.Fetch(12, sound, 0, 0, 1<<20).Topics...)
	topics := conn.Call(req).(*kmsg.FetchResponse).Topics
	require.Equal(s.t, kerr.NotLeaderForPartition.Code, topics[0].Partitions[0].ErrorCode)
	require.False(s.t, bytes.Contains(topics[0].Partitions[0].RecordBatches, soundValue[:10]))
	require.True(s.t, bytes.Contains(topics[1].Partitions[0].RecordBatches, soundValue))
	require.True(s.t, s.fetchesSoundValue(conn, damaged))
}

// takeFromQueue returns the first value that a share group gets under TLS.
func (s secured) takeFromQueue(topic string) []byte {
	s.to(s.t).mustAlter(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset=earliest")
	worker, err := kgo.NewClient(kgo.SeedBrokers(s.tlsAddr), kgo.DialTLSConfig(s.ca.Client()),
		kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	require.NoError(s.t, err)
	defer worker.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), kit.ClusterTimeout)
	defer cancel()
	fetches := worker.PollRecords(ctx, 1)
	require.NoError(s.t, fetches.Err())
	return fetches.Records()[0].Value
}
