package process

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func startWithWindow(t *testing.T, set map[string]string) shell {
	all := map[string]string{
		"remote.store.url":                     "file://" + t.TempDir(),
		"remote.recovery.window.ms":            "3600000",
		"remote.log.manager.task.interval.ms":  "200",
		"log.retention.check.interval.ms":      "200",
		"log.initial.task.delay.ms":            "0",
		"transaction.state.log.num.partitions": "1",
	}
	maps.Copy(all, set)
	return shell{kit.Start(t, all), t}
}

// line runs a command without quoted words, which must end with code. It returns all output.
func (s shell) line(code int, format string, args ...any) string {
	s.t.Helper()
	out, errOut, got := s.CLI("", strings.Fields(fmt.Sprintf(format, args...))...)
	require.Equal(s.t, code, got, "%s: %s%s", format, out, errOut)
	return out + errOut
}

// uploadedBy returns a time by which the store had everything.
func (s shell) uploadedBy() string {
	s.flush()
	return justNow(s.t)
}

// contents returns what a restore must keep of a topic with one partition.
func (s shell) contents(topic string) (all []map[string]any) {
	out := s.does("", "consume", topic, "-o=json", "--exit-at-end", "--isolation-level=read_committed")
	for _, l := range lines(out) {
		record := keysOf(s.t, l)
		for _, changed := range []string{"topic", "offset", "timestampType"} {
			delete(record, changed)
		}
		all = append(all, record)
	}
	return all
}

func (s shell) producerTo(topic string, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.Addr), kgo.DefaultProduceTopic(topic))...)
	require.NoError(s.t, err)
	s.t.Cleanup(cl.Close)
	return cl
}

func TestRestoreNamesTheTimeAndRefusesBadTargets(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, map[string]string{"topic.policy.name.pattern": "[a-z]+"})
	s.line(0, "topic create orders")
	s.feed("orders", 1, 0, 100)
	want := s.contents("orders")
	for _, start := range []string{"40", "end"} {
		s.flush()
		s.line(0, "topic trim orders --before %s --execute", start)
		require.Contains(t, s.line(0, "topic restore orders"), "log start moved", "before the store knows")
		late := s.line(1, "topic restore orders --as-of %s --to late --execute", s.uploadedBy())
		require.Regexp(t, `(?s)0-39 +--as-of .*nothing to restore`, late)
	}
	times := regexp.MustCompile(`--as-of \S+`).FindAllString(s.line(0, "topic restore orders"), -1)
	require.Len(t, times, 2)
	require.Regexp(t, `0 +0-99 +0-99 +- +-`, s.line(0, "topic restore orders %s --to all", times[0]))
	require.Equal(t, "orders\n", s.line(0, "topic list"), "neither a plan nor a failure creates a topic")
	s.line(0, "topic restore orders %s --to all --execute", times[0])
	require.Equal(t, want, s.contents("all"))

	s.line(0, "topic create wide --partitions 2")
	s.line(0, "topic create made")
	for target, reason := range map[string]string{
		"all":                         "has records",
		"orders":                      "the topic to restore from",
		"wide":                        "has 2 partitions",
		"made":                        "--config retention.ms=-1",
		"new --config retention.ms=5": "needs retention.ms=-1",
		"UPPER":                       "topic.policy.name.pattern",
	} {
		require.Contains(t, s.line(1, "topic restore orders %s --execute --to %s", times[1], target), reason)
	}
	s.line(0, "topic alter made --config retention.ms=-1")
	s.line(0, "topic restore orders %s --to made --execute", times[1])
	require.Equal(t, want[40:], s.contents("made"), "the log started inside a batch")
	s.line(2, "topic restore orders --to new --execute")
	s.line(2, "topic restore orders --as-of 2999-01-01T00:00Z")
	require.Contains(t, s.line(1, "topic restore unknown %s", times[0]), "no topic unknown")
}

func TestRestoreTakesEveryCommittedRecordWhateverTheDefaults(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, map[string]string{
		"log.message.timestamp.type":          "LogAppendTime",
		"log.message.timestamp.before.max.ms": "1",
		"compression.type":                    "uncompressed",
		"log.segment.bytes":                   "1048576",
		"log.cleanup.policy":                  "compact",
		"num.partitions":                      "4",
	})
	s.line(0, "topic create orders --partitions 1 --config compression.type=producer --config cleanup.policy=delete")
	zstd := kgo.ProducerBatchCompression(kgo.ZstdCompression())
	plain := s.producerTo("orders", zstd, kgo.ProducerBatchMaxBytes(5<<20))
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}, {Value: []byte{}}}
	require.NoError(t, plain.ProduceSync(t.Context(),
		kgo.StringRecord(strings.Repeat("tea ", 500_000)),
		&kgo.Record{Key: []byte{}, Headers: headers},
		&kgo.Record{Value: []byte{}},
	).FirstErr())
	txn := s.producerTo("orders", kgo.TransactionalID("till"))
	kit.Transact(t, txn, kgo.TryAbort, "aborted")
	kit.Transact(t, txn, kgo.TryCommit, "committed")
	kit.Transact(t, txn, kgo.TryAbort, "aborted too")
	s.line(0, "topic alter orders --config max.message.bytes=100")
	want, before := s.contents("orders"), s.uploadedBy()
	require.Len(t, want, 4)
	s.line(0, "topic trim orders --before 6 --execute")
	require.Contains(t, s.line(0, "topic restore orders --as-of %s --to back --execute", before), "restored 4 records")
	require.Equal(t, want, s.contents("back"))
}

func TestRestoreUntilNowUndoesAMistakeThatWasFoundLate(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, nil)
	s.line(0, "topic create orders")
	var times []string
	var want []map[string]any
	for upload := range 7 {
		s.feed("orders", 1, 10*upload, 10*upload+10)
		want = append(want, s.contents("orders")...)
		times = append(times, s.uploadedBy())
		// The retention is lifted for each upload, so that the test does not depend on its speed.
		s.line(0, "topic alter orders --config retention.ms=1")
		kit.Eventually(t, time.Minute, "retention has deleted the records", func() bool {
			out, _, code := s.CLI("", "consume", "orders", "--exit-at-end")
			return code == 0 && out == ""
		})
		s.line(0, "topic alter orders --delete-config retention.ms")
	}
	require.Contains(t, s.line(0, "topic restore orders --as-of %s", times[0]), "--until now adds 60 deleted offsets")
	said := s.line(0, "topic restore orders --as-of %s --until now --to all --execute", times[0])
	require.NotContains(t, said, "--until")
	require.Equal(t, want, s.contents("all"))
	s.line(0, "topic restore orders --as-of %s --until %s --to some --execute", times[1], times[3])
	require.Equal(t, want[10:40], s.contents("some"))
}

func TestRestoreNamesTheFlagAndTheRightsThatItNeeds(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, map[string]string{
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found": "true",
	})
	s.line(0, "topic create orders")
	s.feed("orders", 1, 0, 10)
	restore := "topic restore orders --to back --execute --uploaded-only --as-of " + justNow(t)
	s.line(0, "topic trim orders --before end --execute")
	require.Contains(t, s.line(1, "%s", restore), "add --until now")
	s.line(0, "acl grant --principal * --operation Create --topic back")
	require.Contains(t, s.line(1, "%s --until now", restore), "needs Create and Write on topic back")
	s.line(0, "acl grant --principal * --operation Write --topic back")
	require.Contains(t, s.line(0, "%s --until now", restore), "restored 10 records")
}

func TestRestoreOfACompactedTopicThatWasDeletedAndCreatedAgain(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, nil)
	s.line(0, "topic create users --config cleanup.policy=compact --config remote.storage.enable=true")
	cl := s.producerTo("users")
	tombstone := &kgo.Record{Key: []byte("b")}
	require.NoError(t, cl.ProduceSync(t.Context(), kgo.KeyStringRecord("a", "good"), tombstone).FirstErr())
	want, before := s.contents("users"), s.uploadedBy()
	require.NoError(t, cl.ProduceSync(t.Context(), kgo.KeyStringRecord("a", "bad")).FirstErr())
	s.flush()
	s.line(0, "topic delete users")
	s.line(0, "topic create users --partitions 2")
	s.feed("users", 2, 0, 3)
	s.flush()
	require.Regexp(t, `deleted +0 +0-2 `, s.line(0, "topic restore users"))
	require.Contains(t, s.line(1, "topic restore users --as-of %s --until now", before), "is compacted")
	var report struct {
		Records  int
		Executed bool
	}
	out := s.does("", "topic", "restore", "users", "--as-of", before, "--to", "back", "--execute", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.True(t, report.Executed)
	require.Equal(t, 2, report.Records)
	require.Equal(t, want, s.contents("back"))
	require.Regexp(t, `cleanup.policy\W+compact`, s.line(0, "topic describe back"))
}

func TestRestoreTakesTheWritesThatWereUploadedWithTheMistake(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, nil)
	s.line(0, "topic create users --config cleanup.policy=compact --config remote.storage.enable=true")
	cl := s.producerTo("users")
	early := &kgo.Record{Key: []byte("a"), Value: []byte("good"), Timestamp: time.Now().Add(30 * time.Minute)}
	require.NoError(t, cl.ProduceSync(t.Context(), early).FirstErr())
	s.flush()
	good := &kgo.Record{Key: []byte("b"), Value: []byte("good"), Timestamp: time.Now()}
	restore := "topic restore users --as-of " + justNow(t)
	bad := &kgo.Record{Key: []byte("b"), Value: []byte("bad"), Timestamp: early.Timestamp}
	require.NoError(t, cl.ProduceSync(t.Context(), good, bad).FirstErr())
	want := s.contents("users")[:2]
	require.Contains(t, s.line(0, "%s", restore), "have not uploaded 2 offsets")

	s.line(0, "topic delete users")
	require.Regexp(t, `(?s)0 +0-1 +0-1 +- +2-2 +1-1\n.*--uploaded-only`, s.line(0, "%s --to back --execute", restore))
	require.Equal(t, want, s.contents("back"))
	require.Contains(t, s.line(0, "%s --uploaded-only --to less --execute", restore), "restored 1 record ")
}

func TestRetentionSaysThatItWaitsForAnUploadWhichThenRestores(t *testing.T) {
	t.Parallel()
	s := startWithWindow(t, nil)
	s.line(0, "topic create orders --config retention.ms=1")
	txn := s.producerTo("orders", kgo.TransactionalID("till"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(t, txn.BeginTransaction())
	require.NoError(t, txn.ProduceSync(t.Context(), kgo.StringRecord("kept")).FirstErr())
	before := justNow(t)
	const reason = "expired records are uploaded first"
	kit.Eventually(t, time.Minute, "retention waits", func() bool {
		return strings.Contains(s.line(0, "topic describe orders"), reason)
	})
	require.Contains(t, s.line(0, "tier status"), reason)

	require.NoError(t, txn.EndTransaction(t.Context(), kgo.TryCommit))
	kit.Eventually(t, time.Minute, "retention has deleted the record", func() bool {
		out, _, code := s.CLI("", "consume", "orders", "--exit-at-end", "--isolation-level=read_uncommitted")
		return code == 0 && out == ""
	})
	s.flush()
	require.Contains(t, s.line(0, "topic restore orders --as-of %s --to back --execute", before), "restored 1 record ")
}

func TestRestoreOnASecuredClusterReadsABucketWithTheCallersKeys(t *testing.T) {
	t.Parallel()
	write := func(text string) string {
		name := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	set := kit.StartMinIO(t, "events").Properties("prod")
	set["listeners"] = "SASL_PLAINTEXT://" + kit.FreeAddr(t)
	set["sasl.enabled.mechanisms"] = "SCRAM-SHA-512"
	set["sasl.scram.initial.users.file"] = write("admin=a-long-password\n")
	s := startWithWindow(t, set)
	s.CommandConfig = write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" +
		"sasl.username=admin\nsasl.password=a-long-password\n")
	s.line(0, "topic create orders --partitions 3")
	s.feed("orders", 3, 0, 4)
	want, before := s.everything("orders"), s.uploadedBy()
	s.line(0, "topic trim orders --before end --execute")

	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer refusing.Close()
	restore := func(secret string, flags ...string) string {
		args := []string{"topic", "restore", "orders", "--as-of", before, "--to", "back", "--execute", "-b", s.Addr}
		cmd := exec.Command(kit.Binary(t), slices.Concat(args, flags)...)
		cmd.Env = []string{
			"STRANDLINE_COMMAND_CONFIG=" + s.CommandConfig,
			"STRANDLINE_REMOTE_STORE_ENDPOINT=" + refusing.URL, // the cluster's wins
			"AWS_ACCESS_KEY_ID=" + kit.MinIOUser,
			"AWS_SECRET_ACCESS_KEY=" + secret,
			"AWS_EC2_METADATA_DISABLED=true",
		}
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	require.Contains(t, restore("wrong"), "your own credentials")
	require.Contains(t, restore(kit.MinIOPassword, "--set", "remote.store.endpoint="+refusing.URL), "cannot read")
	require.Contains(t, restore(kit.MinIOPassword), "restored 12 records")
	require.Equal(t, want, s.everything("back"))
}

func TestRestoreOutlastsABrokerAndReportsAnInterruption(t *testing.T) {
	t.Parallel()
	store := kit.StartMinIO(t, "events")
	set := store.Properties("prod")
	set["listeners"] = "PLAINTEXT://" + kit.FreeAddr(t)
	s := startWithWindow(t, set)
	s.line(0, "topic create orders")
	for range 2 {
		s.does(strings.Repeat(strings.Repeat("x", 300_000)+"\n", 3), "produce", "orders")
		s.flush()
	}
	want, before := s.contents("orders"), justNow(t)
	held, release := context.WithCancel(t.Context())
	defer release()
	proxy := kit.StartProxy(t, store.Addr)
	proxy.Set(func(r *http.Request) (none kit.Fault) {
		if strings.Contains(r.URL.Path, "/00000000000000000003-") { // the second object
			<-held.Done()
		}
		return none
	})
	begin := func(target string) (*exec.Cmd, *strings.Builder) {
		cmd := exec.CommandContext(t.Context(), kit.Binary(t), "topic", "restore", "orders", "--as-of", before,
			"--to", target, "--execute", "-b", s.Addr, "--timeout=5m",
			"--set", "remote.store.endpoint=http://"+proxy.Addr)
		cmd.Env = []string{
			"STRANDLINE_REMOTE_STORE_ACCESS_KEY_ID=" + kit.MinIOUser,
			"STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY=" + kit.MinIOPassword,
			"AWS_EC2_METADATA_DISABLED=true",
		}
		said := &strings.Builder{}
		cmd.Stderr = said
		require.NoError(t, kit.StartChild(cmd))
		kit.Eventually(t, time.Minute, "the first record is restored", func() bool {
			out, _, _ := s.CLI("", "consume", target, "--exit-at-end")
			return out != ""
		})
		return cmd, said
	}
	cmd, said := begin("cut")
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	require.Contains(t, said.String(), "topic cut is incomplete")
	cmd, said = begin("cut")
	require.Error(t, cmd.Wait())
	require.Contains(t, said.String(), "has records")

	cmd, said = begin("whole")
	s.Kill()
	release()
	s.MustStart()
	require.NoError(t, cmd.Wait(), said)
	require.Equal(t, want, s.contents("whole"))
}

func TestRestoreGivesNoCopyToThoseWhomTheOriginalDenies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		allowEveryone string
		grants        []string
	}{
		"a denial by name": {"false", []string{"* --topic *", "bob --topic orders --deny"}},
		"a prefix":         {"false", []string{"ann --topic orders", "bob --topic ba --prefixed"}},
		"no ACL":           {"true", []string{"ann --topic orders"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWithWindow(t, map[string]string{
				"authorizer.class.name":          config.StandardAuthorizer,
				"super.users":                    "User:ANONYMOUS",
				"allow.everyone.if.no.acl.found": c.allowEveryone,
			})
			s.line(0, "topic create orders")
			s.feed("orders", 1, 0, 10)
			for _, grant := range c.grants {
				s.line(0, "acl grant --operation Read --principal %s", grant)
			}
			restore := "topic restore orders --to back --execute --as-of " + s.uploadedBy()
			_, remedy, refused := strings.Cut(s.line(1, "%s", restore), "first run:")
			require.True(t, refused)
			require.Equal(t, "orders\n", s.line(0, "topic list"))
			for _, command := range strings.Split(remedy, "strandline ")[1:] {
				command, _, _ = strings.Cut(command, "\n")
				s.line(0, "%s", command)
			}
			require.Contains(t, s.line(0, "%s", restore), "restored 10 records")
			out, _, _ := s.CLI("", strings.Fields("acl explain --principal bob --operation Read --topic back -o json")...)
			require.Contains(t, out, `"allowed":false`)
		})
	}
}

func TestRestoreJudgesByTheACLsInTheStore(t *testing.T) {
	t.Parallel()
	store := "file://" + t.TempDir()
	s := startWithWindow(t, map[string]string{
		"remote.store.url":      store,
		"authorizer.class.name": config.StandardAuthorizer,
		"super.users":           "User:ANONYMOUS",
	})
	s.line(0, "topic create orders")
	s.feed("orders", 1, 0, 10)
	s.line(0, "acl grant --principal * --operation All --topic *")
	s.line(0, "acl grant --principal bob --operation Read --deny --topic orders --prefixed")
	restore := fmt.Sprintf("topic restore orders --execute --as-of %s --set remote.store.url=%s", s.uploadedBy(), store)

	s.Set("super.users", "-") // the caller may no longer list the ACLs
	s.Restart(false)
	require.Contains(t, s.line(1, "%s --to back", restore), "could read back")
	require.Contains(t, s.line(0, "%s --to orders-back", restore), "restored 10 records")

	other := shell{kit.Start(t, map[string]string{"admin.listeners": "http://0.0.0.0:0"}), t}
	require.Contains(t, other.line(1, "%s --to back", restore), "authorizer.report.only=true")
	other.Set("admin.listeners", "http://127.0.0.1:0")
	other.Restart(false)
	require.Contains(t, other.line(0, "%s --to back", restore), "restored 10 records")
}
