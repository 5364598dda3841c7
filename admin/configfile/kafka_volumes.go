package configfile

import "strings"

// KafkaImageDir is where Confluent's image of Kafka keeps its data.
const KafkaImageDir = "/var/lib/kafka/data"

// kafkaImageDirs are the folders in which the common images of Kafka keep their data without KAFKA_LOG_DIRS.
// The Dockerfile makes each of them, so that a new volume belongs to the broker's user.
var kafkaImageDirs = []string{
	KafkaImageDir,
	"/bitnami/kafka/data",
	"/tmp/kraft-combined-logs",
	"/tmp/kafka-logs",
	"/kafka",
}

// KafkaVolumeDir returns the first data folder of Kafka's images that lies on a volume, or "".
// mounts is the text of /proc/self/mounts. The mounts at / and /tmp are no volumes for data.
func KafkaVolumeDir(mounts string) string {
	for _, dir := range kafkaImageDirs {
		for line := range strings.Lines(mounts) {
			fields := strings.Fields(line)
			if len(fields) > 1 && fields[1] != "/tmp" && strings.HasPrefix(dir+"/", fields[1]+"/") {
				return dir
			}
		}
	}
	return ""
}
