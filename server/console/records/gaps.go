package records

import (
	"errors"
	"math"
	"net/http"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/server/console/records/scan"
	"strandline/server/console/visit"
)

// checkGaps fails an export whose range may touch a gap of an archive, unless its link accepts that.
func checkGaps(r *http.Request, q listRequest, logs []scan.Log) error {
	if r.URL.Query().Has("accept-gap") {
		return nil
	}
	if missing := missingInGaps(r, q, logs, q.after); missing != "" {
		return errors.New(missing + "; the page of the records has a link that exports what there is")
	}
	return nil
}

// missingInGaps says which gaps of an archive the request's range may touch, or returns "". from, unless nil, replaces
// the request's position.
func missingInGaps(r *http.Request, q listRequest, logs []scan.Log, from scan.Cursor) string {
	asked := consume.Selection{Times: consume.AllTimes}
	if q.position.Kind == client.AtTime && from == nil {
		asked.Times.From = q.position.N
	}
	for i, log := range logs {
		offsets := consume.Range{Partition: log.Partition, End: math.MaxInt64}
		if i < len(from) {
			offsets.From = from[i]
		} else if q.position.Kind == client.AtOffset {
			offsets.From = q.position.N
		}
		asked.Ranges = append(asked.Ranges, offsets)
	}
	text, _ := consume.DescribeGaps(r.Context(), visit.Client(r), q.Topic, asked) // an error is in the text
	return text
}
