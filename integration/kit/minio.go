package kit

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// Credentials of the MinIO that the kit starts.
const (
	MinIOUser     = "strandlinetest"
	MinIOPassword = "strandlinetestsecret"
)

// MinIOKMSKey names the only key in the KMS of that MinIO.
const MinIOKMSKey = "test-key"

// MinIO is a running MinIO server with one bucket.
type MinIO struct {
	Addr   string // host:port
	Bucket string
	Dir    string
	// CA has signed the server's certificate. It is nil without TLS.
	CA *CA

	t            testing.TB
	cmd          *exec.Cmd
	certificates string // the folder of the key and the certificate
}

// StartMinIO starts a MinIO on a fresh folder, or skips where it is missing.
func StartMinIO(t testing.TB, bucket string) *MinIO {
	t.Helper()
	return startMinIO(t, bucket, nil)
}

// StartMinIOWithTLS is StartMinIO over TLS. A broker needs CA.File in AWS_CA_BUNDLE.
func StartMinIOWithTLS(t testing.TB, bucket string) *MinIO {
	t.Helper()
	return startMinIO(t, bucket, NewCA(t))
}

func startMinIO(t testing.TB, bucket string, ca *CA) *MinIO {
	t.Helper()
	m := &MinIO{Addr: FreeAddr(t), Bucket: bucket, Dir: t.TempDir(), CA: ca, t: t}
	Tool(t, "minio")
	if ca != nil {
		m.certificates = t.TempDir()
		own := ca.Issue("minio", "127.0.0.1")
		require.NoError(t, os.WriteFile(filepath.Join(m.certificates, "public.crt"), own.Certificate, 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(m.certificates, "private.key"), own.Key, 0o600))
	}
	m.Start()
	t.Cleanup(m.Kill)
	if err := m.Client().MakeBucket(context.Background(), bucket, minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
	return m
}

// Start starts the process, again after Kill, and waits until it answers.
func (m *MinIO) Start() {
	m.t.Helper()
	args := []string{"server", "--quiet", "--address", m.Addr, "--console-address", "127.0.0.1:0"}
	if m.CA != nil {
		args = append(args, "--certs-dir", m.certificates)
	}
	m.cmd = exec.Command(Tool(m.t, "minio"), append(args, m.Dir)...)
	m.cmd.Env = append(m.cmd.Environ(), "MINIO_ROOT_USER="+MinIOUser, "MINIO_ROOT_PASSWORD="+MinIOPassword,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_KMS_SECRET_KEY="+MinIOKMSKey+":c3RyYW5kbGluZS10ZXN0LWtleS1vZi0zMi1ieXRlcyE=")
	m.cmd.SysProcAttr = ownSession()
	if err := StartChild(m.cmd); err != nil {
		m.t.Fatal(err)
	}
	client := http.Client{Transport: m.transport()}
	defer client.CloseIdleConnections()
	Eventually(m.t, 2*time.Minute, "MinIO answers", func() bool {
		resp, err := client.Get(m.endpoint() + "/minio/health/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}

func (m *MinIO) endpoint() string {
	if m.CA != nil {
		return "https://" + m.Addr
	}
	return "http://" + m.Addr
}

// transport returns nil without TLS, which selects the caller's default.
func (m *MinIO) transport() http.RoundTripper {
	if m.CA == nil {
		return nil
	}
	return &http.Transport{TLSClientConfig: m.CA.Client()}
}

// Kill ends the process.
func (m *MinIO) Kill() {
	if m.cmd != nil && m.cmd.Process != nil {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
	}
}

// Signal sends a signal, e.g. SIGSTOP for a store that hangs.
func (m *MinIO) Signal(sig syscall.Signal) { _ = m.cmd.Process.Signal(sig) }

// Client returns an S3 client that shares no code with the product's driver.
func (m *MinIO) Client() *minio.Client {
	m.t.Helper()
	cl, err := minio.New(m.Addr, &minio.Options{
		Creds:     credentials.NewStaticV4(MinIOUser, MinIOPassword, ""),
		Secure:    m.CA != nil,
		Transport: m.transport(),
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return cl
}

// Keys lists the keys below a prefix, in order.
func (m *MinIO) Keys(prefix string) []string {
	m.t.Helper()
	var keys []string
	for o := range m.Client().ListObjects(context.Background(), m.Bucket,
		minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			m.t.Fatal(o.Err)
		}
		keys = append(keys, o.Key)
	}
	return keys
}

// Properties points a server's tier at this MinIO.
func (m *MinIO) Properties(prefix string) map[string]string {
	return map[string]string{
		"remote.store.url":               fmt.Sprintf("s3://%s/%s", m.Bucket, prefix),
		"remote.store.endpoint":          m.endpoint(),
		"remote.store.region":            "us-east-1",
		"remote.store.path.style":        "true",
		"remote.store.access.key.id":     MinIOUser,
		"remote.store.secret.access.key": MinIOPassword,
	}
}
