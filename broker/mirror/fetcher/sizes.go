package fetcher

import "time"

const (
	minResponseBytes  = 256 << 10
	maxResponseBytes  = 16 << 20
	minPartitionBytes = 64 << 10
	maxPartitionBytes = 4 << 20
	slowResponse      = 3 * time.Second

	// firstRemoteBytes is the default of Kafka's consumer, which a tier is likely to manage.
	firstRemoteBytes = 1 << 20
	// maxRemoteReads stays below Kafka's 10 remote.log.reader.threads. Further reads would wait in a queue that Kafka's
	// own consumers need too.
	maxRemoteReads = 8
	// quotaWindow is a little more than the time over which Kafka measures a client's rate.
	quotaWindow = 15 * time.Second
)

// fetchSizes are the limits of a loop's next fetch, in bytes. They follow what the link and the source can deliver.
//
// Responses start small and grow while they arrive quickly, so that a slow link does not time out. Under a quota they
// shrink, because Kafka serves the partitions in turn, and small turns come round sooner.
//
// Kafka gives up a read from its tier after remote.fetch.max.wait.ms, and answers without records. The next fetch
// starts that read again, so one that is too large never arrives. Only such reads get a lower limit for each partition.
type fetchSizes struct {
	remote              bool // the records are in the source's tier
	response, partition int64
	throttledAt         time.Time
}

func newFetchSizes(remote bool) fetchSizes {
	s := fetchSizes{remote: remote, response: minResponseBytes, partition: maxPartitionBytes}
	if remote {
		s.partition = firstRemoteBytes
	}
	return s
}

// maxBytes returns the limit of the whole response.
func (s *fetchSizes) maxBytes() int64 { return min(s.response, maxRemoteReads*s.partition) }

// noteThrottle follows the empty response with which the source enforces a quota.
func (s *fetchSizes) noteThrottle(now time.Time) {
	s.throttledAt = now
	s.response = max(s.response/2, minResponseBytes)
}

// noteAnswer follows any other response.
func (s *fetchSizes) noteAnswer(bytes int64, took time.Duration, now time.Time) {
	if bytes == 0 {
		if s.remote {
			s.partition = max(s.partition/2, minPartitionBytes)
		}
		return
	}
	s.partition = min(s.partition+s.partition/8, maxPartitionBytes)
	if took > slowResponse {
		s.response = max(s.response/2, minResponseBytes)
	} else if now.Sub(s.throttledAt) > quotaWindow {
		s.response = min(max(s.response, 4*bytes), maxResponseBytes)
	}
}
