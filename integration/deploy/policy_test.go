//go:build deploy

package deploy

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore/s3proto"
)

const policySecret = "secret-of-the-brokers"

// policySettings shorten the timers that the job waits for.
var policySettings = map[string]string{
	recoveryWindow: "0", // the default would keep deleted objects for a day

	"log.initial.task.delay.ms":           "100",
	"log.retention.check.interval.ms":     "200",
	"log.segment.delete.delay.ms":         "100",
	"remote.log.manager.task.interval.ms": "200",
	"remote.manifest.interval.ms":         "500",
	"remote.object.delete.delay.ms":       "100",
	"remote.store.part.size.bytes":        "5242880",
	"group.initial.rebalance.delay.ms":    "0",
	"offsets.topic.num.partitions":        "3",
}

type policyDocument struct {
	Version   string
	Statement []struct {
		Effect, Resource string
		Action           []string
	}
}

func policyParse(t *testing.T, text string) (doc policyDocument) {
	require.NoError(t, json.Unmarshal([]byte(text), &doc))
	return doc
}

// policyUser makes a MinIO user with the commands of docs/terraform.md.
func policyUser(t *testing.T, store *kit.MinIO, policies ...string) (user string) {
	t.Helper()
	user, home := rand.Text()[:16], t.TempDir()
	mc := func(args ...string) {
		cmd := exec.Command(deployTool(t, "mc"), args...)
		cmd.Env = []string{
			"PATH=" + os.Getenv("PATH"), "HOME=" + home, "MINIO_UPDATE=off", "MC_UPDATE=off",
			"MC_HOST_store=http://" + kit.MinIOUser + ":" + kit.MinIOPassword + "@" + store.Addr,
		}
		out, err := tfCapture(cmd)
		require.NoError(t, err, out)
	}
	mc("admin", "user", "add", "store", user, policySecret)
	for i, policy := range policies {
		name, file := fmt.Sprint(user, i), filepath.Join(home, "policy.json")
		tfWrite(t, file, policy)
		mc("admin", "policy", "create", "store", name, file)
		mc("admin", "policy", "attach", "store", name, "--user", user)
	}
	return user
}

// policyJob is the main job, then retention and deletion. It watches the brokers'
// requests and fails at the first that MinIO denies, even if the broker carries on.
type policyJob struct {
	t        *testing.T
	store    *kit.MinIO
	prefix   string
	endpoint string // for the brokers
	cli      func(stdin string, args ...string) string
	written  string

	denied          atomic.Pointer[string]
	aborted, listed atomic.Bool
}

func policyNewJob(t *testing.T, store *kit.MinIO, host, prefix string) *policyJob {
	ln, err := net.Listen("tcp", host+":0")
	require.NoError(t, err)
	j := &policyJob{t: t, store: store, prefix: prefix, endpoint: "http://" + ln.Addr().String()}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: store.Addr})
	proxy.ModifyResponse = j.watch
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := &http.Server{Handler: proxy}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	return j
}

func (j *policyJob) watch(resp *http.Response) error {
	r, query := resp.Request, resp.Request.URL.Query()
	denied := resp.StatusCode == http.StatusForbidden
	if query.Has("delete") { // a batch reports each key's error in its body
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		resp.Body.Close()
		resp.Body, denied = io.NopCloser(bytes.NewReader(body)), denied || bytes.Contains(body, []byte("AccessDenied"))
	}
	switch {
	case denied:
		j.denied.CompareAndSwap(nil, new(r.Method+" "+r.URL.RequestURI()))
	case query.Has("partNumber") && !j.aborted.Load():
		// The first upload fails, so that the broker aborts it.
		resp.Body.Close()
		resp.Header.Del("Content-Length")
		resp.StatusCode, resp.Body = http.StatusForbidden,
			io.NopCloser(strings.NewReader("<Error><Code>AccessDenied</Code></Error>"))
	case r.Method == http.MethodDelete && query.Has("uploadId"):
		j.aborted.Store(true)
	case r.Method == http.MethodGet && query.Has("uploads"):
		j.listed.Store(true)
	}
	return nil
}

func (j *policyJob) await(what string, done func() bool) error {
	j.t.Helper()
	kit.Eventually(j.t, 2*time.Minute, what, func() bool { return j.denied.Load() != nil || done() })
	if request := j.denied.Load(); request != nil {
		return errors.New("denied: " + *request)
	}
	return nil
}

func (j *policyJob) objects() []string {
	return slices.DeleteFunc(j.store.Keys(j.prefix), func(key string) bool {
		return strings.HasPrefix(key, j.prefix+"owner/") || strings.Contains(key, "/backup/")
	})
}

// write produces until the first records are only in the bucket.
func (j *policyJob) write() error {
	var lines strings.Builder
	for i := range 7000 {
		fmt.Fprintf(&lines, "%01000d\n", i)
	}
	j.written = lines.String()
	j.cli("", "topic", "create", "events", "--config", "segment.bytes=6500000", "--config", "local.retention.bytes=1")
	j.cli(j.written, "produce", "events", "--compression", "none")
	return j.await("a segment is only in the bucket", func() bool {
		var status struct {
			Partitions []struct{ LocalStartOffset int64 }
		}
		require.NoError(j.t, json.Unmarshal([]byte(j.cli("", "tier", "status", "events", "-o", "json")), &status))
		return j.aborted.Load() && len(status.Partitions) == 1 && status.Partitions[0].LocalStartOffset > 0
	})
}

// finish reads everything back, lets it expire and deletes the topic.
func (j *policyJob) finish() error {
	read := j.cli("", "consume", "events", "--offset", "earliest", "--group", "readers", "--count", "7000")
	require.True(j.t, read == j.written, "the records differ")
	segments := slices.DeleteFunc(j.objects(), func(key string) bool { return !strings.HasSuffix(key, ".seg") })
	require.NotEmpty(j.t, segments)
	j.cli("", "topic", "alter", "events", "--config", "retention.bytes=1")
	if err := j.await("retention deletes the segment", func() bool {
		return !slices.Contains(j.objects(), segments[0])
	}); err != nil {
		return err
	}
	j.cli("", "topic", "delete", "events")
	return j.await("the topic's objects are gone", func() bool { return j.listed.Load() && len(j.objects()) == 0 })
}

func policyRun(t *testing.T, store *kit.MinIO, policy, driver string) error {
	prefix := "tier/" + rand.Text()
	job := policyNewJob(t, store, "127.0.0.1", prefix+"/")
	set := store.Properties(prefix)
	maps.Copy(set, policySettings)
	set["remote.store.endpoint"], set["remote.store.driver"] = job.endpoint, driver
	set["remote.store.access.key.id"], set["remote.store.secret.access.key"] = policyUser(t, store, policy), policySecret
	server := kit.Start(t, set)
	job.cli = func(stdin string, args ...string) string {
		out, errOut, code := server.CLI(stdin, args...)
		require.Zero(t, code, "%v: %s", args, errOut)
		return out
	}
	if err := job.write(); err != nil {
		return err
	}
	return job.finish()
}

func TestPolicy(t *testing.T) {
	t.Parallel()
	policy := tfOutput[string](tfRender(t, "modules/policy", map[string]any{"bucket": "logs", "prefix": "tier"}), "json")
	store := kit.StartMinIO(t, "logs")

	t.Run("equals the actions of the code", func(t *testing.T) {
		var want, got []string
		for _, a := range s3proto.Actions {
			want = append(want,
				"Allow "+a.Name+map[bool]string{true: " arn:aws:s3:::logs", false: " arn:aws:s3:::logs/tier/*"}[a.OnBucket])
		}
		for _, s := range policyParse(t, policy).Statement {
			for _, action := range s.Action {
				got = append(got, s.Effect+" "+action+" "+s.Resource)
			}
		}
		require.ElementsMatch(t, want, got)
	})
	t.Run("ends at the prefix", func(t *testing.T) {
		client, err := minio.New(store.Addr, &minio.Options{
			Region: "us-east-1",
			Creds:  credentials.NewStaticV4(policyUser(t, store, policy), policySecret, ""),
		})
		require.NoError(t, err)
		_, err = client.PutObject(t.Context(), "logs", "tier2/x", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		require.Equal(t, "AccessDenied", minio.ToErrorResponse(err).Code)
	})
	for _, driver := range []string{"aws", "minio"} {
		t.Run("suffices for "+driver, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, policyRun(t, store, policy, driver))
		})
	}
	deniedRequest := map[string]string{
		"s3:GetObject":                  `(GET|HEAD) /logs/tier/`,
		"s3:PutObject":                  `PUT /logs/tier/`,
		"s3:DeleteObject":               `POST .*delete|DELETE [^?]*($|.*DeleteObject)`,
		"s3:ListBucket":                 `list-type`,
		"s3:AbortMultipartUpload":       `DELETE .*uploadId`,
		"s3:ListBucketMultipartUploads": `GET .*uploads`,
		"s3:GetBucketVersioning":        `versioning`,
	}
	for _, action := range s3proto.Actions {
		t.Run("fails without "+action.Name, func(t *testing.T) {
			t.Parallel()
			doc := policyParse(t, policy)
			for i, s := range doc.Statement {
				doc.Statement[i].Action = slices.DeleteFunc(s.Action, func(a string) bool { return a == action.Name })
			}
			less, err := json.Marshal(doc)
			require.NoError(t, err)
			err = policyRun(t, store, string(less), "aws")
			require.Error(t, err)
			require.Regexp(t, deniedRequest[action.Name], err.Error())
		})
	}
}
