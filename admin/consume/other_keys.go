package consume

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/internal/keyhash"
)

// OtherKeys returns known, together with the parts of the ranges in which the key index finds none of a probe's keys.
// It also estimates what is left to read in the tier; with an empty probe it does only that. The answer only spares a
// reader work, so OtherKeys returns what it has learned when a request fails, as on Apache Kafka.
func (s Survey) OtherKeys(
	ctx context.Context, ranges []Range, known OtherTimes, probe keyhash.Probe,
) (_ OtherTimes, left report.StoredRemainder) {
	// A broker refuses so many hashes. An empty probe rules nothing out, but still gets the sizes.
	if len(probe.Hashes) > report.OtherKeysHashesMax {
		probe = keyhash.Probe{}
	}
	var wanted, skips []Range
	for _, r := range ranges {
		wanted = append(wanted, known.Remove(r)...)
	}
	_ = s.run(ctx, wanted,
		func(ctx context.Context, conn *client.Connection, t kadm.TopicDetail, some []Range) (stepResult, error) {
			query := report.OtherKeysQuery{Probe: probe, WaitMs: (s.Flags.Timeout / 2).Milliseconds()}
			page, err := AskOtherKeys(ctx, conn, t, some, query)
			if err != nil {
				return stepResult{rest: some}, err
			}
			left.Bytes += page.Bytes
			left.UnindexedBytes += page.UnindexedBytes
			skips = append(skips, rangesOf(page.Skip)...)
			return stepResult{rest: rangesOf(page.Rest), progressed: !page.Stalled}, nil
		})
	for _, ofPartition := range known {
		skips = append(skips, ofPartition...)
	}
	slices.SortFunc(skips, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	all := OtherTimes{}
	for _, r := range skips {
		all.add(r)
	}
	return all, left
}

// AskOtherKeys gets one page from the leader of the ranges. It fills in the query's topic and ranges.
func AskOtherKeys(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, ranges []Range, query report.OtherKeysQuery,
) (page report.OtherKeys, err error) {
	query.Topic, query.Ranges = [16]byte(t.ID), reportRanges(ranges)
	err = askLeader(ctx, conn, t, ranges[0].Partition, report.OtherKeysPath, query, &page)
	return page, err
}

// askLeader sends a query about a topic to the leader of a partition.
func askLeader(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, partition int32, path string, query, answer any,
) error {
	text, err := json.Marshal(query)
	if err != nil {
		return err
	}
	path += "?" + url.Values{"topic": {t.Topic}, "query": {string(text)}}.Encode()
	return conn.GetBrokerStatus(ctx, t.Partitions[partition].Leader, path, answer)
}

func reportRanges(ranges []Range) (converted []report.OffsetRange) {
	for _, r := range ranges {
		converted = append(converted, report.OffsetRange(r))
	}
	return converted
}

func rangesOf(ranges []report.OffsetRange) (converted []Range) {
	for _, r := range ranges {
		converted = append(converted, Range(r))
	}
	return converted
}
