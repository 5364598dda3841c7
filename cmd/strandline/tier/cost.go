package tier

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/billing"
)

func tierStatusHelp() string {
	var help strings.Builder
	help.WriteString("Show local and remote sizes, and when the next segment is uploaded.\n" +
		"For a compacted topic, show live and dead bytes and what compaction does next.\n\n" +
		"For a bucket, it also estimates the whole cluster's requests and cost a month.\n" +
		"With broker.rack, it shows the bytes between zones and their cost, by cause and by topic,\n" +
		"and what write.path=bucket would save for each ordinary topic.\n" +
		"The prices are keys of the brokers, and a file given to --prices overrides them.\n" +
		"The defaults are the dollar prices of S3 Standard and EC2 in us-east-1:\n")
	for _, k := range config.PriceKeys() {
		fmt.Fprintf(&help, "\n  %s=%s", k.Name, k.Default)
	}
	return help.String()
}

// repriced applies other prices to the estimates of a status page, and keeps all other fields.
func repriced(page json.RawMessage, status *report.Tier, prices config.Prices) (json.RawMessage, error) {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(page, &raw); err != nil {
		return nil, err
	}
	fields := map[string]any{}
	for name, value := range raw {
		fields[name] = value
	}
	if status.Cost != nil {
		status.Cost.Reprice(prices)
		fields["cost"] = status.Cost
	}
	if status.Zones != nil {
		status.Zones.Reprice(prices)
		fields["zones"] = status.Zones
	}
	return json.Marshal(fields)
}

// WhyNoCost explains a status page without an estimate.
func WhyNoCost(storeURL string) string {
	if strings.HasPrefix(storeURL, "s3:") {
		return "no cost estimate: the broker runs a release without one"
	}
	return "no cost estimate: the store is not a bucket"
}

var costLabels = map[string]string{
	billing.Storage: "storage", billing.Put: "PUT, POST requests", billing.List: "LIST requests",
	billing.Get: "GET, HEAD requests", billing.Delete: "DELETE requests", billing.Download: "downloads",
}

// Bill is an estimate in words.
type Bill struct {
	Total string // as in "about $1.50"
	Items []BillItem
	Notes []string
}

// BillItem is one line of a Bill.
type BillItem struct{ Item, SinceStart, PerMonth, Price, Cost string }

func BillOf(e *billing.Estimate) Bill {
	total := "about"
	if len(e.Starting)+len(e.Missing) > 0 {
		total = "at least"
	}
	bill := Bill{Total: fmt.Sprintf("%s $%.2f", total, e.DollarsPerMonth), Notes: costNotes(e)}
	for _, l := range e.Items {
		amount, per := humanize.Comma, "1,000"
		if billing.InBytes(l.Item) {
			amount, per = output.SizeText, "GiB"
		}
		counted, projected, cost := amount(int64(l.SinceStart)), amount(threeDigits(l.PerMonth)), output.Dollars(l.DollarsPerMonth)
		if l.Item == billing.Storage {
			counted, projected = "-", amount(int64(l.PerMonth))
		} else if e.ObservedSeconds == 0 {
			projected, cost = "-", "-"
		}
		price := fmt.Sprintf("$%s per %s", strconv.FormatFloat(l.Price, 'f', -1, 64), per)
		bill.Items = append(bill.Items, BillItem{costLabels[l.Item], counted, projected, price, cost})
	}
	return bill
}

func printCost(w io.Writer, e *billing.Estimate) {
	bill := BillOf(e)
	fmt.Fprintf(w, "\nestimated cost of the whole store: %s a month\n", bill.Total)
	fmt.Fprintln(w, "item\tsince start\ta month\tprice\tcost a month")
	for _, l := range bill.Items {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", l.Item, l.SinceStart, l.PerMonth, l.Price, l.Cost)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(bill.Notes, "\n"))
}

// costNotes say what an estimate rests on and what it lacks.
func costNotes(e *billing.Estimate) []string {
	notes := []string{"Storage is priced at its present size."}
	if e.ObservedSeconds > 0 {
		notes[0] += fmt.Sprintf(" Requests are projected from the last %s, without those of the start.", units.Millis(1000*int64(e.ObservedSeconds)))
		if e.Rough {
			notes = append(notes, "This is rough until every broker has run for a day: a burst or a pause counts as if it went on all month.")
		}
	}
	lacks := func(ids []cluster.BrokerID, why string) {
		for _, id := range ids {
			notes = append(notes, fmt.Sprintf("The month lacks the requests of broker %d: %s.", id, why))
		}
	}
	lacks(e.Starting, "it has just started; ask again in 15 s")
	lacks(e.Missing, "it did not answer, or runs an older release")
	defaults := config.DefaultPrices()
	if !slices.ContainsFunc(e.Items, func(l billing.Line) bool { return l.Price != defaults[l.Item] }) {
		notes = append(notes, "Prices are those of S3 Standard in us-east-1. For your own, see --prices in `strandline tier status --help`.")
	}
	return notes
}

// threeDigits rounds a projection, so that it does not look exact.
func threeDigits(v float64) int64 {
	step := max(1, math.Pow(10, math.Floor(math.Log10(max(v, 1)))-2))
	return int64(math.Round(v/step) * step)
}
