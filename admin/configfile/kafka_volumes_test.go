package configfile

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKafkaVolumeDir(t *testing.T) {
	for mounted, want := range map[string]string{
		"/var/lib/kafka/data": "/var/lib/kafka/data",
		"/var/lib/kafka":      "/var/lib/kafka/data",
		"/bitnami":            "/bitnami/kafka/data",
		"/tmp/kafka-logs":     "/tmp/kafka-logs",
		"/tmp/kafka":          "",
		"/tmp":                "",
		"/kafka/secrets":      "",
		"/var/lib/strandline": "",
	} {
		require.Equal(t, want, kafkaVolumeDir("overlay / overlay rw 0 0\n/dev/a "+mounted+" ext4 rw 0 0\n"), mounted)
	}
	require.Empty(t, kafkaVolumeDir("/dev/a /kafka ext4 ro,relatime 0 0\n"))
}

func TestAContainerKeepsAllItsDataOrNone(t *testing.T) {
	const volume = "/dev/a /kafka ext4 rw 0 0\n"
	for variable, want := range map[string]struct{ withVolume, without string }{
		"KAFKA_NUM_PARTITIONS=2":             {"/kafka", KafkaImageDir},
		"KAFKA_LOG_DIRS=/a,/b":               {},
		"KAFKA_METADATA_LOG_DIR=/m":          {},
		"STRANDLINE_LOG_DIR=/a":              {},
		"STRANDLINE_REMOTE_STORE_URL=s3://b": {"/kafka", ""},
	} {
		s := Sources{Environ: []string{"KAFKA_NODE_ID=1", variable}}
		require.Equal(t, want.withVolume, s.ContainerDataDir(volume, true), variable)
		require.Equal(t, want.without, s.ContainerDataDir("", true), variable)
		require.Empty(t, s.ContainerDataDir("", false), variable)
	}
}

func TestTheImageHasKafkasFolders(t *testing.T) {
	dockerfile, err := os.ReadFile("../../terraform/container/Dockerfile")
	require.NoError(t, err)
	for _, dir := range kafkaImageDirs {
		require.Contains(t, string(dockerfile), " /src/bin/empty "+dir+"\n")
	}
}
