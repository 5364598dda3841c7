package objstoretest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// Server is a running S3 server with an empty folder of its own.
type Server struct {
	// Endpoint is a URL, http://127.0.0.1:PORT.
	Endpoint             string
	AccessKey, SecretKey string
	// Dir holds the server's data.
	Dir string

	client  *minio.Client
	process *exec.Cmd
	output  *lockedBuffer
	buckets atomic.Int64
}

// lockedBuffer keeps the output of a process.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// startTimeout allows for a busy machine. Azurite computes for 3 s before it listens. Linux shares the processors
// by session and each broker of a test has its own, so a server here can get a few percent of a core.
const startTimeout = 5 * time.Minute

var errNotReady = errors.New("not ready")

func start(t testing.TB, p serverProgram) *Server {
	t.Helper()
	binary := Tool(t, p.name)
	var m *Server
	var err error
	for range 3 { // another process may take the port first
		m, err = startOnce(t, p, binary)
		if err == nil || errors.Is(err, errNotReady) { // a new start would not help a slow server
			break
		}
	}
	require.NoError(t, err)
	return m
}

// freePorts returns n different loopback ports that were free a moment ago.
func freePorts(t testing.TB, n int) (ports []int) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = l.Close() }()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports
}

func startOnce(t testing.TB, p serverProgram, binary string) (*Server, error) {
	ports := freePorts(t, 1+p.morePorts)
	m := &Server{
		Endpoint:  fmt.Sprint("http://127.0.0.1:", ports[0]),
		AccessKey: "strandline-test",
		SecretKey: "strandline-test-secret",
		Dir:       t.TempDir(),
		output:    &lockedBuffer{},
	}
	args, env, err := p.command(m, ports)
	require.NoError(t, err)
	m.client, err = minio.New(m.Host(), &minio.Options{
		Creds:  miniocreds.NewStaticV4(m.AccessKey, m.SecretKey, ""),
		Region: "us-east-1",
	})
	require.NoError(t, err)
	m.process = exec.Command(binary, args...)
	m.process.Dir = t.TempDir()
	m.process.Env = append(append(m.process.Environ(), env...), "HOME="+m.process.Dir, "AWS_EC2_METADATA_DISABLED=true")
	m.process.Stdout, m.process.Stderr = m.output, m.output
	if err := m.process.Start(); err != nil {
		return nil, err
	}
	exited := make(chan error, 1)
	go func() { exited <- m.process.Wait() }()
	stop := sync.OnceFunc(func() {
		_ = m.process.Process.Kill()
		<-exited
		if p.cleanUp != nil {
			p.cleanUp(ports)
		}
	})
	if err := m.waitReady(p, exited); err != nil {
		stop()
		return nil, fmt.Errorf("%s: %w: %s", p.name, err, m.output)
	}
	t.Cleanup(stop)
	return m, nil
}

// SharedBucket is a bucket created on every test server. Tests that use it must each use their own key prefix.
const SharedBucket = "shared"

// waitReady returns once the server has stored an object. Health checks pass
// earlier than that.
func (s *Server) waitReady(p serverProgram, exited chan error) error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	err := retryUntilSuccess(ctx, exited, func() error {
		c, err := net.Dial("tcp", s.Host())
		if err != nil {
			return err
		}
		return c.Close()
	})
	if err == nil && p.setUp != nil {
		err = p.setUp(s)
	}
	if err != nil {
		return err
	}
	return retryUntilSuccess(ctx, exited, func() error {
		if p.createBucket != nil {
			return p.createBucket(ctx, s)
		}
		// an earlier attempt may have created the bucket
		_ = s.client.MakeBucket(ctx, SharedBucket, minio.MakeBucketOptions{})
		_, err := s.client.PutObject(ctx, SharedBucket, "ready", strings.NewReader("x"), 1,
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
}

// retryUntilSuccess repeats try until it succeeds, the server exits or ctx ends.
func retryUntilSuccess(ctx context.Context, exited chan error, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case exit := <-exited:
			exited <- exit
			return errors.Join(errors.New("the server exited"), exit)
		case <-ctx.Done():
			return fmt.Errorf("%w after %v: %w", errNotReady, startTimeout, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// PID is the server's process id.
func (s *Server) PID() int { return s.process.Process.Pid }

// NewBucket makes an empty bucket and returns its name.
func (s *Server) NewBucket(t testing.TB) string {
	t.Helper()
	name := fmt.Sprintf("bucket-%d", s.buckets.Add(1))
	require.NoError(t, s.client.MakeBucket(context.Background(), name, minio.MakeBucketOptions{}))
	return name
}

// Keys lists a bucket with a client that is not the AWS SDK.
func (s *Server) Keys(t testing.TB, bucket, prefix string) []string {
	t.Helper()
	var keys []string
	for o := range s.client.ListObjects(context.Background(), bucket,
		minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		require.NoError(t, o.Err)
		keys = append(keys, o.Key)
	}
	return keys
}

// Client returns a minio-go client of the server.
func (s *Server) Client() *minio.Client { return s.client }

// Host is the endpoint without its scheme.
func (s *Server) Host() string { return strings.TrimPrefix(s.Endpoint, "http://") }
