package tier

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"strandline/admin/report"
	ops "strandline/admin/tier"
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
		"The text lists the 20 largest topics. The figures of clients and of direct bytes cover all topics.\n\n" +
		"JSON fields include:\n\n" +
		"  unanswered  the brokers that did not answer\n" +
		"  undoable    the deleted topics that can return: topic, id, undoUntilMs, command\n" +
		"  damage      the missing or damaged objects\n" +
		"  cost        dollarsPerMonth, items, observedSeconds, rough, startingBrokers, missingBrokers\n" +
		"  zones       the last four of those, topics, clientsWithoutZone, clientsHeldBack, direct,\n" +
		"              putsFailOn, getsFailOn and brokersWithoutRack. It and each of its topics have\n" +
		"              dollarsPerMonth (without the cause unknown), causes and switch\n\n" +
		"The prices are keys of the brokers. --prices overrides those in its properties, YAML or JSON file.\n" +
		"The defaults are the dollar prices of the store's cloud.")
	for _, list := range config.PriceLists() {
		fmt.Fprintf(&help, "\n\n%s:", list.Name)
		for _, k := range config.PriceKeys() {
			fmt.Fprintf(&help, "\n  %s=%g", k.Name, list.Prices.ByKey(k.Name))
		}
	}
	return help.String()
}

// applyPrices recomputes the cost estimates in a JSON status response with the given prices, and preserves all other
// fields.
func applyPrices(response json.RawMessage, status *report.Tier, prices config.Prices) (json.RawMessage, error) {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(response, &raw); err != nil {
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

func printCost(w io.Writer, e *billing.Estimate) {
	bill := ops.FormatCostEstimate(e)
	fmt.Fprintf(w, "\nestimated cost of the whole store: %s a month\n", bill.Total)
	fmt.Fprintln(w, "item\tsince start\ta month\tprice\tcost a month")
	for _, l := range bill.Items {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", l.Item, l.SinceStart, l.PerMonth, l.Price, l.Cost)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(bill.Notes, "\n"))
}
