package objstoretest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// StartMinIO starts a MinIO on a free loopback port, waits until it stores objects,
// and stops it when the test ends. A missing binary skips the test (see Tool).
func StartMinIO(t testing.TB) *Server {
	return start(t, serverProgram{name: "minio", command: minioCommand})
}

// StartVersity is like StartMinIO, for a versitygw over its posix backend.
func StartVersity(t testing.TB) *Server {
	return start(t, serverProgram{name: "versitygw", command: versityCommand})
}

// StartSeaweedFS is like StartMinIO, but runs SeaweedFS in a single process. Its master delays writes for the first 15
// seconds, so call t.Parallel afterwards to let other tests run meanwhile.
func StartSeaweedFS(t testing.TB) *Server {
	return start(t, serverProgram{
		name:      "weed",
		morePorts: len(seaweedPorts),
		command:   seaweedCommand,
		cleanUp:   removeSeaweedSockets,
	})
}

// StartGarage is like StartMinIO, for a Garage cluster of one node.
func StartGarage(t testing.TB) *Server {
	return start(t, serverProgram{name: "garage", morePorts: 1, command: garageCommand, setUp: garageSetUp})
}

// serverProgram describes how a server is started.
type serverProgram struct {
	name string
	// morePorts is the number of ports that the server needs besides the S3 port.
	morePorts int
	// command returns the server's arguments and environment. ports[0] is the S3 port.
	command func(m *Server, ports []int) (args, env []string, err error)
	// setUp runs once the S3 port answers; it may be nil.
	setUp func(m *Server) error
	// createBucket creates SharedBucket on a server without an S3 API, and is nil for the others.
	createBucket func(ctx context.Context, m *Server) error
	// cleanUp runs after the server has ended; it may be nil.
	cleanUp func(ports []int)
}

// MinIOKMSKey names the only key in the KMS of StartMinIO.
const MinIOKMSKey = "test-key"

func minioCommand(m *Server, _ []int) (args, env []string, err error) {
	return []string{"server", "--quiet", "--address", m.Host(), "--console-address", "127.0.0.1:0", m.Dir},
		[]string{
			"MINIO_ROOT_USER=" + m.AccessKey, "MINIO_ROOT_PASSWORD=" + m.SecretKey, "MINIO_BROWSER=off", "MINIO_CI_CD=1",
			"MINIO_UPDATE=off",
			"MINIO_KMS_SECRET_KEY=" + MinIOKMSKey + ":c3RyYW5kbGluZS10ZXN0LWtleS1vZi0zMi1ieXRlcyE=",
		}, nil
}

func versityCommand(m *Server, _ []int) (args, env []string, err error) {
	return []string{"--port", m.Host(), "--quiet", "posix", m.Dir},
		[]string{"ROOT_ACCESS_KEY=" + m.AccessKey, "ROOT_SECRET_KEY=" + m.SecretKey}, nil
}

var seaweedPorts = []string{
	"s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
}

func seaweedCommand(m *Server, ports []int) (args, env []string, err error) {
	args = []string{
		"-logtostderr", "server", "-dir=" + m.Dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none",
		"-master.telemetry=false",
		"-master.volumeSizeLimitMB=1024", "-volume.max=1000", "-volume.minFreeSpace=0", // each bucket takes its own volumes
		"-filer.localSocket=filer.sock", "-s3", "-s3.localSocket=s3.sock",
		"-s3.port.iceberg=0", fmt.Sprint("-s3.port=", ports[0]),
	}
	for i, flag := range seaweedPorts {
		args = append(args, fmt.Sprintf("-%s=%d", flag, ports[1+i]))
	}
	return args, []string{
		"AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1",
	}, nil
}

// removeSeaweedSockets removes the files that SeaweedFS creates at a fixed place.
func removeSeaweedSockets(ports []int) {
	for i, flag := range seaweedPorts {
		if part, ok := strings.CutSuffix(flag, ".port.grpc"); ok {
			_ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, ports[1+i]))
		}
	}
}

const garageConfig = `metadata_dir = "%[1]s/meta"
data_dir = "%[1]s/data"
db_engine = "sqlite"
replication_factor = 1
compression_level = "none"
rpc_bind_addr = "127.0.0.1:%[3]d"
rpc_public_addr = "127.0.0.1:%[3]d"
rpc_secret = "%[4]s"

[s3_api]
s3_region = "us-east-1"
api_bind_addr = "127.0.0.1:%[2]d"
`

func garageCommand(m *Server, ports []int) (args, env []string, err error) {
	m.AccessKey, m.SecretKey = "GK"+strings.Repeat("a1", 12), strings.Repeat("b2", 32) // Garage takes no other format
	name := filepath.Join(m.Dir, "garage.toml")
	return []string{"server"}, []string{"GARAGE_CONFIG_FILE=" + name, "RUST_LOG=warn"},
		os.WriteFile(name, fmt.Appendf(nil, garageConfig, m.Dir, ports[0], ports[1], strings.Repeat("c3", 32)), 0o600)
}

// garageSetUp assigns the Garage node its cluster layout, imports the access key and allows the key to create buckets.
func garageSetUp(m *Server) error {
	node, err := os.ReadFile(filepath.Join(m.Dir, "meta", "node_key.pub"))
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"layout", "assign", "--zone", "test", "--capacity", "10G", fmt.Sprintf("%x", node)},
		{"layout", "apply", "--version", "1"},
		{"key", "import", "--yes", m.AccessKey, m.SecretKey},
		{"key", "allow", "--create-bucket", m.AccessKey},
	} {
		cmd := exec.Command(m.process.Path, args...)
		cmd.Env = m.process.Env
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("garage %s %s: %w: %s", args[0], args[1], err, out)
		}
	}
	return nil
}
