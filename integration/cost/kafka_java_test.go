package cost

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const (
	javaRecordBytes = 1000
	// The producer's other settings are its defaults, which include acks=all and idempotence.
	javaArguments = "--bootstrap-server %s --topic %s --num-records %d --record-size %d --throughput -1" +
		" --command-property batch.size=131072\n"
)

// producerPerformance reports the rate that Kafka's own tool prints. Both sides get the same
// client JVM, which warms up together with Kafka.
func (c *comparison) producerPerformance(b *testing.B) {
	c.ensureReplicated(b)
	c.compare(b, workload{
		name:      "three replicas, `ProducerPerformance`",
		topic:     replicatedTopic,
		deletes:   true,
		step:      3 * time.Second,
		round:     5 * time.Second,
		warmUpMax: 130 * time.Second,
		run:       startJavaProducer(b).runTurn,
		units:     []string{unitRate, unitCPU},
	})
}

// javaProducer is a running testdata/RepeatProducerPerformance.java.
type javaProducer struct {
	cmd    *exec.Cmd
	input  io.Writer
	output *bufio.Scanner
	// perSecond is the last rate in records. The tool takes a number of records instead of a time.
	perSecond map[*side]float64
}

func startJavaProducer(b *testing.B) *javaProducer {
	args := append(kit.KafkaClassPath(b), "-Xms512M", "-Xmx512M", "testdata/RepeatProducerPerformance.java")
	cmd := exec.Command(kit.Tool(b, "java"), args...)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	require.NoError(b, err)
	output, err := cmd.StdoutPipe()
	require.NoError(b, err)
	require.NoError(b, kit.StartChild(cmd))
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return &javaProducer{
		cmd:       cmd,
		input:     input,
		output:    bufio.NewScanner(output),
		perSecond: map[*side]float64{},
	}
}

func (j *javaProducer) runTurn(t *turn) error {
	watchdog := time.AfterFunc(2*kit.ClusterTimeout, func() { _ = j.cmd.Process.Kill() })
	defer watchdog.Stop()
	records := int(cmp.Or(j.perSecond[t.side], 20_000) * t.lasting.Seconds())
	_, err := fmt.Fprintf(j.input, javaArguments, t.leaderAddrs[0], replicatedTopic, records, javaRecordBytes)
	if err != nil {
		return err
	}
	summary := ""
	for j.output.Scan() && j.output.Text() != "END" {
		summary = j.output.Text()
	}
	var acknowledged int
	var perSecond float64
	_, err = fmt.Sscanf(summary, "%d records sent, %f records/sec", &acknowledged, &perSecond)
	if err != nil || acknowledged != records {
		return fmt.Errorf("the tool was to send %d records, and ended with %q", records, summary)
	}
	if t.counted {
		fmt.Println(summary)
	}
	j.perSecond[t.side] = perSecond
	t.bytes = records * javaRecordBytes
	t.took = time.Duration(float64(records) / perSecond * float64(time.Second))
	return nil
}
