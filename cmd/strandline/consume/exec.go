package consume

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
)

const (
	// exitReject is EX_DATAERR of sysexits.h.
	exitReject = 65
	// The shell's exit codes for a program that is not executable or not found.
	exitCannotRun, exitNotFound = 126, 127
	// keyBytesMax is the largest key passed in RECORD_KEY. It is well below the OS limit for an environment variable.
	keyBytesMax = 32 << 10
)

// execute runs the --exec command for a record. A failure unrelated to the record, such as a missing program, stops the
// worker, because continuing would use up the delivery attempts of every record.
func (w *shareWorker) execute(r ops.DisplayRecord) recordOutcome {
	cmd := exec.Command("/bin/sh", "-c", w.exec) // a signal lets the command finish
	cmd.Stdin = bytes.NewReader(w.execInput(r))
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = recordEnv(r.Record)
	cmd.WaitDelay = writeGrace // do not wait forever for a background child that keeps stdin open
	err := cmd.Run()
	if cmd.ProcessState == nil {
		return recordOutcome{err: fmt.Errorf("--exec: %w", err)}
	}
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0:
		return recordOutcome{status: kgo.AckAccept}
	case code == exitCannotRun || code == exitNotFound:
		return recordOutcome{
			err: fmt.Errorf(
				"--exec: the shell cannot run the command (exit status %d); mend it before you start the worker again, "+
					"because each start uses up an attempt of a record (this was attempt %d of %s partition %d offset %d)",
				code,
				r.DeliveryCount(),
				r.Topic,
				r.Partition,
				r.Offset,
			),
		}
	case cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGPIPE:
		return recordOutcome{err: fmt.Errorf("--exec: %w", syscall.EPIPE)}
	case code == exitReject:
		w.Notef("rejected %s partition %d offset %d after attempt %d: %s",
			r.Topic, r.Partition, r.Offset, r.DeliveryCount(), cmd.ProcessState)
		return recordOutcome{status: kgo.AckReject}
	}
	// The message cannot say whether attempts remain: the delivery limit can change, and the worker may not be allowed to
	// read it.
	w.Notef(
		"%s partition %d offset %d failed at attempt %d: %s; if no attempt is left, the record is dropped or becomes a dead letter",
		r.Topic,
		r.Partition,
		r.Offset,
		r.DeliveryCount(),
		cmd.ProcessState,
	)
	return recordOutcome{status: kgo.AckRelease}
}

// execInput returns the standard input for --exec: the record as consume prints it, with the newline that a shell's
// `read` needs.
func (w *shareWorker) execInput(r ops.DisplayRecord) []byte {
	var text bytes.Buffer
	out := bufio.NewWriter(&text)
	_, _ = w.printRecord(out, r), out.Flush() // writes to a memory buffer cannot fail
	return text.Bytes()
}

func recordEnv(r *kgo.Record) []string {
	env := slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "RECORD_KEY=") })
	if r.Key != nil && len(r.Key) <= keyBytesMax && !bytes.Contains(r.Key, []byte{0}) {
		env = append(env, "RECORD_KEY="+string(r.Key))
	}
	return append(env, "RECORD_TOPIC="+r.Topic, fmt.Sprint("RECORD_PARTITION=", r.Partition),
		fmt.Sprint("RECORD_OFFSET=", r.Offset),
		fmt.Sprint("RECORD_TIMESTAMP=", r.Timestamp.UnixMilli()), fmt.Sprint("RECORD_ATTEMPT=", r.DeliveryCount()))
}
