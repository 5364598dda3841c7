package configfile

import (
	"os"
	"slices"
	"strings"
)

// KafkaImageDir is where Confluent's image of Kafka keeps its data.
const KafkaImageDir = "/var/lib/kafka/data"

// kafkaImageDirs are the folders in which the common images of Kafka keep their data without KAFKA_LOG_DIRS.
// The Dockerfile makes each of them, so that the broker may write to a new volume.
var kafkaImageDirs = []string{
	KafkaImageDir,
	"/bitnami/kafka/data",
	"/tmp/kraft-combined-logs",
	"/tmp/kafka-logs",
	"/kafka",
}

// ContainerDataDir returns the folder for the data of a container that was set up for an image of Kafka, or "".
// mounts is the text of /proc/self/mounts, and writable says whether the broker may write to KafkaImageDir.
//
// It returns "" if the user has put a part of the data elsewhere. That part could outlast the folder, and the rules
// for temporary data keep records from being lost that way.
func (s Sources) ContainerDataDir(mounts string, writable bool) string {
	if s.setsAny("log.dirs", "log.dir", "metadata.log.dir") {
		return ""
	}
	if dir := kafkaVolumeDir(mounts); dir != "" {
		return dir
	}
	// Even without a volume, Kafka's data outlasts a restart of its container.
	if writable && hasKafkaKeys(s.Environ) && !s.setsAny(storeKey) {
		return KafkaImageDir
	}
	return ""
}

// setsAny reports whether the user has set one of the keys under --dev.
// It skips pipes, which can be read only once, and leaves errors to Parse.
func (s Sources) setsAny(keys ...string) bool {
	s.Dev = &Dev{}
	s.Files = slices.DeleteFunc(slices.Clone(s.Files), func(name string) bool {
		info, err := os.Stat(name)
		return err != nil || !info.Mode().IsRegular()
	})
	l, err := s.load()
	return err == nil && slices.ContainsFunc(keys, func(key string) bool {
		return l.set[key].Value != "" && l.set[key].Source != devSource
	})
}

// kafkaVolumeDir returns the first data folder of Kafka's images that lies on a volume, or "".
// Read-only mounts, and those at / and /tmp, are no volumes for data.
func kafkaVolumeDir(mounts string) string {
	for _, dir := range kafkaImageDirs {
		for line := range strings.Lines(mounts) {
			fields := strings.Fields(line) // device, folder, type, options
			writable := len(fields) > 3 && strings.HasPrefix(fields[3], "rw")
			if writable && fields[1] != "/tmp" && strings.HasPrefix(dir+"/", fields[1]+"/") {
				return dir
			}
		}
	}
	return ""
}
