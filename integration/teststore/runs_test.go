package main

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/objstore/objstoretest"
)

// neighbours are the objects around the URL, whose prefix is scratch. Among them are a cluster and another run.
var neighbours = []string{
	"other", "prod/" + ownerObject, "scratch-2/object", "scratch/object", "scratch/test-store-OTHER/cluster/object",
}

// unfinished are the keys of the neighbours' unfinished uploads.
var unfinished = []string{"unfinished", "scratch/unfinished", "scratch/test-store-OTHER/unfinished"}

var (
	printedFolder = regexp.MustCompile(`Testing in the empty folder \S+/(scratch/test-store-[A-Z2-7]{26})\n`)
	keyInBatch    = regexp.MustCompile(`<Key>([^<]*)</Key>`)
)

// A bucket is a user's bucket with neighbours, behind a proxy that sees each request of a run.
type bucket struct {
	t      *testing.T
	server *objstoretest.Emulator
	store  objstore.Store // bypasses the proxy
	proxy  *objstoretest.Proxy
	before []string // the keys before the run
	finish []func() // each completes an unfinished upload

	mu      sync.Mutex
	changed []string // for each change, a text that names its key
	bytes   int64    // sent to the store
}

func startMinIO(t testing.TB) *objstoretest.Emulator {
	m := objstoretest.StartMinIO(t)
	e := &objstoretest.Emulator{Scheme: objstore.SchemeS3}
	e.Config.Endpoint = m.Endpoint
	e.Config.Bucket = objstoretest.SharedBucket
	e.Config.AccessKeyID = m.AccessKey
	e.Config.SecretAccessKey = m.SecretKey
	return e
}

func newBucket(t *testing.T, server *objstoretest.Emulator) *bucket {
	store, err := drivers.Open(t.Context(), drivers.Config{
		URL:             server.URL(""),
		Endpoint:        server.Config.Endpoint,
		AccessKeyID:     server.Config.AccessKeyID,
		SecretAccessKey: server.Config.SecretAccessKey,
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	b := &bucket{t: t, server: server, store: store, proxy: objstoretest.NewProxy(t, server.Config.Endpoint)}
	for _, key := range neighbours {
		put(t, store, key)
	}
	for _, key := range unfinished {
		b.finish = append(b.finish, b.beginUpload(key))
	}
	b.before = allKeys(t, store)
	b.inject(func(*http.Request) *objstoretest.Fault { return nil })
	return b
}

// beginUpload returns the function that completes the upload, with the key as its content.
func (b *bucket) beginUpload(key string) func() {
	t := b.t
	uploader, ok := b.store.(objstore.PartUploader)
	if !ok {
		return b.beginGoogleUpload(key)
	}
	body := objstore.NewBytesBody([]byte(key))
	options := objstore.PutOptions{CRC32C: objstore.CRC32C([]byte(key)), HasCRC: true}
	upload, err := uploader.BeginUpload(t.Context(), key, body.Size(), options)
	require.NoError(t, err)
	part, err := uploader.PutPart(t.Context(), upload, 1, body, options.CRC32C)
	require.NoError(t, err)
	return func() {
		_, err := uploader.CompleteUpload(t.Context(), upload, []objstore.Part{part}, options)
		require.NoError(t, err)
	}
}

// beginGoogleUpload begins a resumable upload, which our driver never makes.
func (b *bucket) beginGoogleUpload(key string) func() {
	send := func(method, path, body string) http.Header {
		request, err := http.NewRequest(method, b.server.Config.Endpoint+path, strings.NewReader(body))
		require.NoError(b.t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(b.t, err)
		defer response.Body.Close()
		require.Equal(b.t, http.StatusOK, response.StatusCode)
		return response.Header
	}
	header := send(http.MethodPost,
		"/upload/storage/v1/b/"+b.server.Config.Bucket+"/o?uploadType=resumable&name="+url.QueryEscape(key), "{}")
	session, err := url.Parse(header.Get("Location"))
	require.NoError(b.t, err)
	return func() { send(http.MethodPut, session.RequestURI(), key) }
}

// inject sets the proxy's faults.
func (b *bucket) inject(fault func(*http.Request) *objstoretest.Fault) {
	b.proxy.SetFault(func(r *http.Request) *objstoretest.Fault {
		b.record(r)
		return fault(r)
	})
}

func (b *bucket) record(r *http.Request) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes += r.ContentLength
	if !r.URL.Query().Has("delete") {
		b.changed = append(b.changed, r.Method+" "+r.URL.Path+" "+r.URL.Query().Get("name"))
		return
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	for _, key := range keyInBatch.FindAllSubmatch(body, -1) {
		b.changed = append(b.changed, string(key[1]))
	}
}

// command returns make test-store for a prefix of the bucket, in a process group as under a shell.
func (b *bucket) command(binary, prefix string) (cmd *exec.Cmd, report *strings.Builder) {
	cmd = makeCommand(b.t, binary, []string{
		"STRANDLINE_REMOTE_STORE_ENDPOINT=" + b.proxy.URL,
		"STRANDLINE_REMOTE_STORE_ACCESS_KEY_ID=" + b.server.Config.AccessKeyID,
		"STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY=" + b.server.Config.SecretAccessKey,
		// The run must ignore these.
		"STRANDLINE_REMOTE_STORE_URL=" + b.server.URL("prod"),
		"STRANDLINE_REMOTE_STORE_PART_SIZE_BYTES=1073741824",
	}, "URL="+b.server.URL(prefix))
	report = &strings.Builder{}
	cmd.Stdout = report
	cmd.Stderr = report
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd, report
}

// requireNoTrace checks that a run changed only the folder that it printed, and left nothing there.
func (b *bucket) requireNoTrace(report string) {
	t := b.t
	folder := printedFolder.FindStringSubmatch(report)
	require.NotNil(t, folder, report)
	b.mu.Lock()
	defer b.mu.Unlock()
	require.NotEmpty(t, b.changed)
	for _, change := range b.changed {
		require.Contains(t, change, folder[1]+"/", "a change outside the folder, or of the bucket's settings")
	}
	t.Logf("%d changes, %d bytes", len(b.changed), b.bytes)
	require.Less(t, b.bytes, int64(1e9))
	if secret := b.server.Config.SecretAccessKey; secret != "" {
		require.NotContains(t, report, secret)
	}

	require.Equal(t, b.before, allKeys(t, b.store))
	for _, finish := range b.finish {
		finish()
	}
	for _, key := range slices.Concat(neighbours, unfinished) {
		content, err := objstore.ReadAll(t.Context(), b.store, key, 100)
		require.NoError(t, err)
		require.Equal(t, key, string(content))
	}
}

// linkedBinary returns a name of strandline beside which make may build the program.
func linkedBinary(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "strandline")
	require.NoError(t, os.Symlink(kit.Binary(t), name))
	return name
}

func TestNeighboursSurviveARun(t *testing.T) {
	t.Parallel()
	binary := linkedBinary(t)
	for name, start := range map[string]func(testing.TB) *objstoretest.Emulator{
		"MinIO":   startMinIO,
		"FakeGCS": objstoretest.StartFakeGCS,
		"Azurite": objstoretest.StartAzurite,
	} {
		t.Run(name, func(t *testing.T) {
			b := newBucket(t, start(t))
			cmd, report := b.command(binary, "prod/scratch")
			require.Error(t, cmd.Run())
			require.Contains(t, report.String(), "is a cluster's store")

			cmd, report = b.command(binary, "scratch")
			require.NoError(t, cmd.Run(), report)
			t.Log(report)
			require.Contains(t, report.String(), "--- PASS: Store/Contract/OneOfManyConcurrentPuts")
			require.Contains(t, report.String(), "--- PASS: Store/Broker/Recover")
			b.requireNoTrace(report.String())
		})
	}
	t.Run("OnlyRequiredRights", func(t *testing.T) {
		b := newBucket(t, startMinIO(t))
		b.inject(func(r *http.Request) *objstoretest.Fault {
			query := r.URL.Query()
			lists := r.Method == http.MethodGet && query.Has("uploads")
			aborts := r.Method == http.MethodDelete && query.Has("uploadId")
			if lists || aborts || query.Has("versioning") {
				return &objstoretest.Fault{Status: http.StatusForbidden, Code: "AccessDenied"}
			}
			return nil
		})
		cmd, report := b.command(binary, "scratch")
		require.NoError(t, cmd.Run(), report)
		require.Contains(t, report.String(), "warning: unfinished uploads may remain")
		b.requireNoTrace(report.String())
	})
	t.Run("Directory", func(t *testing.T) {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "other"), "")
		out, err := makeCommand(t, binary, nil, "URL=file://"+dir).CombinedOutput()
		require.NoError(t, err, "%s", out)
		left, err := filepath.Glob(filepath.Join(dir, "*"))
		require.NoError(t, err)
		require.Equal(t, []string{filepath.Join(dir, "other")}, left)
	})
}

func TestAnEarlyEndLeavesNothing(t *testing.T) {
	t.Parallel()
	binary := linkedBinary(t)
	t.Run("Failure", func(t *testing.T) {
		b := newBucket(t, startMinIO(t))
		// The store denies the first read, and quotes the secret. It also denies listings outside the URL.
		b.inject(func(r *http.Request) *objstoretest.Fault {
			isRead := r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/probe.json")
			if isRead || r.URL.Query().Get("prefix") == "owner/0" {
				return &objstoretest.Fault{Status: http.StatusForbidden, Code: b.server.Config.SecretAccessKey}
			}
			return nil
		})
		cmd, report := b.command(binary, "scratch")
		require.Error(t, cmd.Run())
		t.Log(report)
		require.Contains(t, report.String(), "may not list s3://shared,")
		require.Contains(t, report.String(), hidden)
		require.Contains(t, report.String(), "FAILED: the checks did not pass")
		b.requireNoTrace(report.String())
	})
	t.Run("Ctrl-C", func(t *testing.T) {
		b := newBucket(t, startMinIO(t))
		// The signal comes while the broker uploads a part.
		uploading := make(chan string, 1)
		b.inject(func(r *http.Request) *objstoretest.Fault {
			if !r.URL.Query().Has("partNumber") || !strings.HasSuffix(r.URL.Path, ".seg") {
				return nil
			}
			select {
			case uploading <- strings.TrimPrefix(r.URL.Path, "/"+b.server.Config.Bucket+"/"):
			default:
			}
			return &objstoretest.Fault{Hang: true}
		})
		cmd, report := b.command(binary, "scratch")
		require.NoError(t, kit.StartChild(cmd))
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		var key string
		select {
		case key = <-uploading:
		case err := <-ended:
			t.Fatalf("the run ended before an upload: %v\n%s", err, report)
		}
		require.Equal(t, 1, b.uploadsOf(key))
		require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
		require.Error(t, <-ended)
		require.Contains(t, report.String(), "FAILED: interrupted")
		require.Zero(t, b.uploadsOf(key))
		b.requireNoTrace(report.String())
	})
}

func (b *bucket) uploadsOf(key string) (count int) {
	for _, err := range b.store.(objstore.PartUploader).ListUploads(b.t.Context(), key) {
		require.NoError(b.t, err)
		count++
	}
	return count
}
