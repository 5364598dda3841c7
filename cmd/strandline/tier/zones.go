package tier

import (
	"fmt"
	"io"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	ops "strandline/admin/tier"
	"strandline/tiering/billing"
)

// NoZonesText is printed if the tier's status has no traffic between zones.
const NoZonesText = "traffic between zones is not counted: that needs brokers with a broker.rack"

// zoneTopicsMax is how many topics the table of cross-zone traffic lists.
const zoneTopicsMax = 20

func printCrossZoneTraffic(w io.Writer, z *report.Zones) {
	if z == nil {
		fmt.Fprintf(w, "\n%s\n", NoZonesText)
		return
	}
	bill := ops.FormatCrossZoneBill(z)
	fmt.Fprintf(w, "\nestimated cost of traffic between zones: %s a month\n", bill.Total)
	for _, warning := range bill.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	if len(z.Topics) > 0 {
		fmt.Fprintln(w, "cause\tsince start\ta month\tcost a month\tbytes of")
		for _, l := range bill.Causes {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", l.Cause, l.SinceStart, l.PerMonth, l.Cost, l.Meaning)
		}
		printCrossZoneTrafficByTopic(w, z)
	}
	if len(z.Clients) > 0 {
		fmt.Fprintln(w, "\nclient without a zone (all topics)\taddress\tprincipal\tsince start\ta month\tcost a month")
	}
	for _, c := range z.Clients {
		l := ops.FormatCrossZoneBillItem(z, billing.UnknownCause, c.Priced)
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", output.OrDash(output.SafeName(c.ClientID)), output.SafeName(c.Host),
			output.SafeName(c.Principal), l.SinceStart, l.PerMonth, l.Cost)
	}
	if len(z.HeldBack) > 0 {
		fmt.Fprintln(w, "\nclient that goes direct (all bucket topics)\taddress\tprincipal\tsince start\ta month")
		for _, c := range z.HeldBack {
			l := ops.FormatCrossZoneBillItem(z, "", c.Priced)
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", output.OrDash(output.SafeName(c.ClientID)), output.SafeName(c.Host),
				output.SafeName(c.Principal), l.SinceStart, l.PerMonth)
		}
		fmt.Fprintln(w, ops.ProducerTuningAdvice)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(bill.Notes, "\n"))
}

func printCrossZoneTrafficByTopic(w io.Writer, z *report.Zones) {
	fmt.Fprintf(w, "\na month, by topic\t%s\tcost\twrite.path=bucket\n", strings.Join(billing.ZoneCauses(), "\t"))
	for _, t := range z.Topics[:min(len(z.Topics), zoneTopicsMax)] {
		fmt.Fprint(w, t.Topic)
		for _, cause := range billing.ZoneCauses() {
			fmt.Fprint(w, "\t", ops.FormatCrossZoneBillItem(z, cause, *t.Causes[cause]).PerMonth)
		}
		fmt.Fprintf(w, "\t%s\t%s\n", ops.ZoneCostText(z, t.ZoneCost), ops.BucketPathSavingText(t))
	}
	if more := len(z.Topics) - zoneTopicsMax; more > 0 {
		fmt.Fprintf(w, "and %s; name one, or use -o json\n", output.Pluralize(int64(more), "smaller topic"))
	}
}
