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
		require.Equal(t, want, KafkaVolumeDir("overlay / overlay rw 0 0\n/dev/a "+mounted+" ext4 rw 0 0\n"), mounted)
	}
}

func TestTheImageHasKafkasFolders(t *testing.T) {
	dockerfile, err := os.ReadFile("../../terraform/container/Dockerfile")
	require.NoError(t, err)
	for _, dir := range kafkaImageDirs {
		require.Contains(t, string(dockerfile), "--chown=65532:65532 /src/bin/empty "+dir+"\n")
	}
}
