package erase

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/tiering/erasure"
)

// ParseKeys returns the keys in a text with one on each line, and the numbers of their lines. It skips blank lines. No
// error quotes a key.
func ParseKeys(text string) (keys []string, lines []int, _ error) {
	for i, line := range strings.Split(text, "\n") {
		switch key := strings.TrimSpace(line); {
		case key == "":
		case key != line: // a search for it would most likely find nothing, and so pass for an erasure
			return nil, nil, fmt.Errorf("line %d begins or ends with a space; remove that, or give this key with --key", i+1)
		default:
			keys = append(keys, key)
			lines = append(lines, i+1)
		}
	}
	if len(keys) == 0 {
		return nil, nil, errors.New("it has no key")
	}
	return keys, lines, nil
}

// ReadRecords reads JSON objects with a partition, an offset and a timestamp. It keeps none of their other fields, so
// the input may be far larger than the memory.
func ReadRecords(r io.Reader) (records []report.RecordID, _ error) {
	// Joining files leaves byte order marks in the middle, and on Windows a Ctrl-Z at the end.
	leftByJoining := runes.Predicate(func(r rune) bool { return r == '\uFEFF' || r == '\x1a' })
	in := json.NewDecoder(transform.NewReader(textfile.NewReader(r), runes.Remove(leftByJoining)))
	for {
		var line struct {
			Partition *int32          `json:"partition"`
			Offset    *cluster.Offset `json:"offset"`
			Timestamp *int64          `json:"timestamp"`
		}
		switch err := in.Decode(&line); {
		case errors.Is(err, io.EOF):
			return records, nil
		case err != nil:
			return nil, fmt.Errorf("record %d is cut off, or is no JSON as from consume -o json: %w", len(records)+1, err)
		case line.Partition == nil || line.Offset == nil || line.Timestamp == nil:
			return nil, fmt.Errorf("record %d needs a partition, an offset and a timestamp", len(records)+1)
		}
		records = append(records, report.RecordID{
			Partition: *line.Partition,
			Offset:    *line.Offset,
			Timestamp: *line.Timestamp,
		})
	}
}

// sortByPartition returns the records of each of a topic's partitions, in order and without repeats.
func sortByPartition(ids []report.RecordID, partitions int) ([][]erasure.Record, error) {
	all := make([][]erasure.Record, partitions)
	for _, id := range ids {
		if id.Partition < 0 || int(id.Partition) >= partitions || id.Offset < 0 {
			return nil, notInTopic(erasure.Record(id))
		}
		all[id.Partition] = append(all[id.Partition], erasure.Record(id))
	}
	for p, records := range all {
		slices.SortFunc(records, func(a, b erasure.Record) int { return cmp.Compare(a.Offset, b.Offset) })
		records = slices.Compact(records)
		for i := 1; i < len(records); i++ {
			if records[i].Offset == records[i-1].Offset {
				return nil, erasure.Refusal(fmt.Sprintf(
					"the list has offset %d of partition %d with two timestamps, so it may mix two topics", records[i].Offset, p))
			}
		}
		all[p] = records
	}
	return all, nil
}

func notInTopic(r erasure.Record) error {
	return erasure.Refusal(
		fmt.Sprintf("the topic has no offset %d in partition %d, so the list may be from another topic",
			r.Offset, r.Partition),
	)
}

// checkLogEnds compares each partition's last named record with the end of its log. It returns a warning if that is the
// partition's last record. An error that is no refusal means that a log's end is not known now.
func checkLogEnds(records [][]erasure.Record, logs []report.PartitionState) (warning string, _ error) {
	for p, named := range records {
		if len(named) == 0 {
			continue
		}
		switch last, log := named[len(named)-1], logs[p]; {
		case log.Offline != "" || log.LogEndOffset < 0:
			return "", fmt.Errorf("partition %d has no leader that answers; see `strandline cluster status`", p)
		case last.Offset >= log.LogEndOffset:
			return "", notInTopic(last)
		case last.Offset+1 >= log.HighWatermark && last.Offset >= log.LogStartOffset:
			warning = fmt.Sprintf(
				"offset %d is the last record of partition %d, without which kafka-go's readers start over and mirrors of the topic can stop; write another record there, or give --force",
				last.Offset,
				p,
			)
		}
	}
	return warning, nil
}
