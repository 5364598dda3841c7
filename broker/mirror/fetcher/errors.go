package fetcher

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/mirror/source"
	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

var (
	// errRejoin is no failure: the partition joins again at once.
	errRejoin    = errors.New("the partition must be compared with the source again")
	errOmitted   = errors.New("the source's response lacks the partition")
	errNoRecords = errors.New(
		"the source does not return the requested records yet; if they are in its tier and that is slow, raise remote.fetch.max.wait.ms there",
	)
	errThrottled = errors.New(
		"a quota at the source refuses every fetch; raise consumer_byte_rate or request_percentage for the mirror there",
	)
	errConfigsDenied = errors.New("the source denies access; give the mirror's user DescribeConfigs on the topic")
)

// noRoomError says that a broker with an in-sync replica is short of disk space.
type noRoomError struct{ broker cluster.BrokerID }

func (e noRoomError) Error() string {
	return fmt.Sprintf(
		"broker %d has little disk space above disk.reserved.bytes; copying continues once uploads have made room, or you have",
		e.broker,
	)
}

// stopError says why a topic can never continue (mirror M5), and names the remedy.
type stopError struct{ why, remedy string }

func (e stopError) Error() string { return e.why }

// reason returns the text for the status, in which the remedy's commands are whole.
func (e stopError) reason(mirror, topic string) string {
	return e.why + "; " + strings.NewReplacer("{mirror}", mirror, "{topic}", topic).Replace(e.remedy)
}

const (
	remedyCopyAgain      = "keep the topic with `strandline mirror failover {mirror} --topic {topic} --execute`, or delete the topic here to copy it again"
	remedyRaiseRetention = "raise delete.retention.ms at the source, then " + remedyCopyAgain
	// Keeping the topic is no remedy here: it would lack all records after the transaction.
	remedyPauseCompaction = "pause compaction at the source until the copy has caught up, with a min.compaction.lag.ms above the age of the " +
		"topic's oldest record; then delete the topic here to copy it again"
)

// adviceToSave follows every remedy for a topic with its own retention, since each may end in a deletion. A restore
// reads only what is uploaded.
func adviceToSave(topic string, tiered bool) string {
	const why = "; only this cluster has the topic's older records, so before you delete it, "
	if !tiered {
		return fmt.Sprintf(why+"run `strandline consume %s --offset earliest --exit-at-end -o json > saved.jsonl`", topic)
	}
	return fmt.Sprintf(
		why+"run `strandline tier flush %[1]s` and then `strandline topic restore %[1]s --as-of now --to %[1]s-saved --execute`",
		topic,
	)
}

func stopf(remedy, format string, args ...any) error {
	return stopError{fmt.Sprintf(format, args...), remedy}
}

func isTooLarge(err error) bool {
	return errors.Is(err, source.ErrResponseTooLarge) || errors.Is(err, partition.ErrMessageTooLarge)
}

// waitReason explains an error to the operator.
func waitReason(err error) string {
	// MirrorMaker cannot write to a mirror topic, and the mirror would create a deleted one again.
	const remedy = "; leave the topic out with `strandline mirror alter --exclude`, delete it here, and copy it with " +
		"MirrorMaker; or, if they may be lost, delete the records up to there at the source"
	switch {
	case isTooLarge(err):
		return "the source's next batch is larger than 100 MiB" + remedy
	case errors.Is(err, recordbatch.ErrBadMagic):
		return "the source's next records are not in message format 2" + remedy
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return "the source denies access; give the mirror's user Read on the topic"
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID):
		return "the source does not have this topic or partition"
	case errors.Is(err, kerr.LeaderNotAvailable):
		return "the partition has no leader at the source"
	case errors.Is(err, kerr.OffsetOutOfRange):
		return "the source does not have the next offset"
	case errors.As(err, new(*kerr.Error)):
		return "the source answers " + err.Error()
	}
	return source.Cause(err).Error()
}
