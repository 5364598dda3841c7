package cost

import (
	"crypto/tls"
	"fmt"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

const (
	catchUpTopic      = "backlog"
	catchUpPartitions = 48
	catchUpBytes      = 1e9
	// catchUpLag is longer than the time for which Strandline takes written or verified records for sound.
	catchUpLag = 2100 * time.Millisecond
)

// catchUpRow is one way to read records that a broker has written a while ago.
type catchUpRow struct {
	name          string
	tls, fromDisk bool
}

func (c *comparison) catchUp(b *testing.B) {
	c.compareCatchUp(b, catchUpRow{name: "from the page cache"})
	c.compareCatchUp(b, catchUpRow{name: "from the page cache, under TLS", tls: true})
}

func (c *comparison) catchUpFromDisk(b *testing.B) {
	c.compareCatchUp(b, catchUpRow{name: "from the disk", fromDisk: true})
}

// compareCatchUp gives each counted turn records of its own. A machine may evict idle pages, and Strandline verifies a
// segment for good once one of its pages has come from the disk.
func (c *comparison) compareCatchUp(b *testing.B, row catchUpRow) {
	for _, s := range c.sides() {
		if !s.topics[catchUpTopic] {
			s.writeBacklog(b, catchUpTopic)
		}
	}
	defer c.separateCores(b)()
	// Records from the disk go into free memory. Whoever first touches such a page would pay for its return from a virtual
	// machine's host: Strandline in its check, but Kafka's consumer in place of Kafka.
	touchedBytes := 0
	if row.fromDisk {
		touchedBytes = 2 * scaled(catchUpBytes)
	}
	var topic string
	c.compare(b, workload{
		name:         "catching up on 48 partitions " + row.name,
		topic:        catchUpTopic,
		warmUpMax:    45 * time.Second,
		writesLittle: true,
		touchedBytes: touchedBytes,
		before: func(t *turn) {
			topic = catchUpTopic
			if t.counted {
				topic = fmt.Sprint("turn", time.Now().UnixNano())
				t.deleteTopicsExcept(b, catchUpTopic)
				t.writeBacklog(b, topic)
				kit.Pause(catchUpLag)
			}
			if row.fromDisk {
				files, err := filepath.Glob(filepath.Join(t.nodes[0].dir, "logs", topic+"-*", "*.log"))
				require.NoError(b, err)
				dropFromCache(b, files)
			}
		},
		run:   func(t *turn) error { return t.catchUp(b, topic, row) },
		units: []string{unitRate, unitCPU},
	})
	for _, s := range c.sides() {
		s.deleteTopicsExcept(b, catchUpTopic)
	}
}

// writeBacklog writes small batches, as a producer makes that divides its records among many partitions.
func (s *side) writeBacklog(b *testing.B, topic string) {
	s.ensureTopic(b, topic, catchUpPartitions, nil)
	p := smallBatchProducer(topic, catchUpPartitions)
	p.bytesMax = scaled(catchUpBytes)
	p.lasting = 5 * time.Minute
	_, _, err := p.run(s.leaders(b, topic))
	require.NoError(b, err)
	unix.Sync()
}

func (s *side) dial(withTLS bool) (*rawConn, error) {
	if !withTLS {
		return dialRaw(s.nodes[0].addr, 0)
	}
	conn, err := tls.Dial("tcp", s.tlsAddr, s.tlsConfig)
	if err != nil {
		return nil, err
	}
	return newRawConn(conn, 0)
}

// catchUp reads a topic once. A counted turn fails, and so is repeated, if the records came from the wrong place.
func (t *turn) catchUp(b *testing.B, topic string, row catchUpRow) error {
	conn, err := t.dial(row.tls)
	if err != nil {
		return err
	}
	defer conn.Close()
	pid := t.nodes[0].Pid()
	before, began := bytesFromDisk(b, pid), time.Now()
	if t.bytes, err = fetchUpTo(conn, topic, catchUpPartitions, math.MaxInt64); err != nil {
		return err
	}
	t.took = time.Since(began)
	share := 100 * float64(bytesFromDisk(b, pid)-before) / float64(t.bytes)
	t.values[unitDisk] = share
	switch {
	case !t.counted:
	case row.fromDisk && share < 95:
		return fmt.Errorf("only %.0f %% of the records came from the disk", share)
	case !row.fromDisk && share > 1:
		return fmt.Errorf("the machine has evicted %.0f %% of the records from the page cache", share)
	}
	return nil
}
