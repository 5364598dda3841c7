package records

import (
	"fmt"

	"strandline/cmd/console/records/scan"
	"strandline/cmd/console/visit"
	"strandline/cmd/strandline/client"
	"strandline/cmd/strandline/output"
)

const (
	inKey    = `(.key // "" | contains($text))`
	inValue  = `(.value // "" | contains($text))`
	inHeader = `any(.headers[]; .key + "=" + .value | contains($text))`
)

// conditions are the places of scan.Search in the language of jq.
var conditions = map[string]string{
	"key": inKey, "value": inValue, "header": inHeader, "exact": ".key == $text",
	"": inKey + " or " + inValue + " or " + inHeader,
}

// consumeCommand returns the command that prints a list's records.
func consumeCommand(v visit.Visit, q request, t *scan.Topic, p scan.Page) string {
	args := "consume " + output.ShellWord(q.Topic)
	if q.Partition >= 0 {
		args += fmt.Sprint(" --partition ", q.Partition)
	}
	args += " " + rangeFlags(q, t, p)
	if q.Committed {
		args += " --isolation-level " + client.ReadCommitted
	}
	if q.Text == "" {
		return v.Command(args)
	}
	return fmt.Sprintf("%s | jq -c --arg text %s 'select(%s)'", v.Command(args+" -o json"), output.ShellWord(q.Text), conditions[q.Place])
}

// rangeFlags selects the page's records exactly in one partition. The command has no flag
// for a place in each of several partitions, so there it reads on to the end.
func rangeFlags(q request, t *scan.Topic, p scan.Page) string {
	browsing, first := q.Text == "", q.before == nil && q.after == nil
	switch {
	case q.Follow && browsing:
		return fmt.Sprintf("--last %d --follow", pageRecords)
	case q.Follow:
		return "--offset end"
	case browsing && first && q.NewestFirst():
		return fmt.Sprint("--last ", pageRecords)
	case browsing && len(p.Records) > 0 && len(t.Logs) == 1:
		return fmt.Sprintf("--offset %d --count %d", min(p.Records[0].Offset, p.Records[len(p.Records)-1].Offset), len(p.Records))
	case browsing && len(p.Records) > 0 && !first:
		oldest := p.Records[0].Timestamp
		for _, r := range p.Records {
			oldest = min(oldest, r.Timestamp)
		}
		return fmt.Sprintf("--offset @%d --exit-at-end", max(oldest, 0))
	case q.position.Kind == client.AtOffset:
		return fmt.Sprintf("--offset %d --exit-at-end", q.position.N)
	case q.position.Kind == client.AtTime:
		return fmt.Sprintf("--offset @%d --exit-at-end", q.position.N)
	}
	return "--exit-at-end"
}
