package tier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/billing"
)

var causeLabels = map[string]string{
	"produce":            "producers in another zone",
	"consume":            "consumers in another zone",
	"replication":        "leaders to followers",
	"forward":            "bucket topics, to their leaders",
	billing.UnknownCause: "clients without a zone",
}

var storeBypassReasons = map[string]string{
	"small":      "their bundles were smaller than bucket.write.min.bytes. After a switch, producers fill bundles better from their next metadata refresh on",
	"held_back":  "the store's latency held their producers back, or a broker tested for a second whether it does",
	"put_failed": "the store did not take their bundles",
	"get_failed": "the store did not return their bundles",
	"stopping":   "a broker was stopping",
}

// ProducerTuningAdvice names the settings with which a producer is fast enough through the store.
const ProducerTuningAdvice = "To go through the store, a Java producer needs `batch.size=1000000` and `linger.ms=100`. " +
	"Put `producer.override.` before each for a connector, and `TARGET.producer.` for MirrorMaker. " +
	"librdkafka needs `linger.ms=100`, and few partitions if it is idempotent. No producer may wait for each record."

// minUntunedShare is the fraction of a topic's bytes that must bypass the store before the report suggests tuning
// producers.
const minUntunedShare = 0.01

// ZoneBill is the cost of traffic between zones, formatted for display.
type ZoneBill struct {
	Total    string // as in "about $1.50"
	Causes   []ZoneItem
	Warnings []string
	Notes    []string
}

// ZoneItem is one line of a ZoneBill.
type ZoneItem struct{ Cause, Meaning, SinceStart, PerMonth, Cost string }

// FormatCrossZoneBillItem formats the bytes and cost of one cause of cross-zone traffic, such as replication.
func FormatCrossZoneBillItem(z *report.Zones, cause string, p billing.Priced) ZoneItem {
	item := ZoneItem{cause, causeLabels[cause], output.SizeText(int64(p.SinceStart)), "-", "-"}
	if z.ObservedSeconds > 0 {
		item.PerMonth, item.Cost = output.SizeText(int64(p.PerMonth)), output.Dollars(p.DollarsPerMonth)
		if cause == billing.UnknownCause && p.DollarsPerMonth >= 0.005 {
			item.Cost = "up to " + item.Cost
		}
	}
	return item
}

// ZoneCostText formats a monthly cross-zone traffic cost. It is a range if the zones of some clients are unknown.
func ZoneCostText(z *report.Zones, c billing.ZoneCost) string {
	low := fmt.Sprintf("$%.2f", c.DollarsPerMonth)
	high := fmt.Sprintf("$%.2f", c.DollarsPerMonth+c.Causes[billing.UnknownCause].DollarsPerMonth)
	switch {
	case z.ObservedSeconds == 0:
		return "-"
	case low == high:
		return low
	}
	return low + " to " + high
}

// BucketPathSavingText says what write.path=bucket would change for a topic.
func BucketPathSavingText(t *billing.ZoneTopic) string {
	switch {
	case t.WritePath == config.WritePathBucket:
		return "is set"
	case t.Switch == nil:
		return "-"
	}
	return savingText(t.Switch)
}

func savingText(s *billing.Saving) string {
	if s.UntunedShare < minUntunedShare || s.NoBundles == billing.OneZone {
		return savingAmountText(s)
	}
	text := fmt.Sprintf("%s, as untuned producers would send %.0f %% of the bytes direct",
		savingAmountText(s), 100*s.UntunedShare)
	if s.Tuned != nil {
		text += "; with tuned ones it " + savingAmountText(s.Tuned)
	}
	return text
}

func savingAmountText(s *billing.Saving) string {
	switch saves := s.DollarsPerMonth >= 0.005; {
	case saves && s.NoBundles != "":
		return fmt.Sprintf("would save %s a month, only on consumers", output.Dollars(s.DollarsPerMonth))
	case saves:
		return fmt.Sprintf("would save %s a month, after %s for bundles",
			output.Dollars(s.DollarsPerMonth), output.Dollars(s.StoreDollars))
	case s.NoBundles == billing.OneZone:
		return "would save nothing: no partition has replicas in two zones"
	case s.NoBundles == billing.SmallBundles:
		return "would save nothing: too few bytes to fill bundles"
	case s.StoreDollars < 0.005:
		return "would save less than a cent a month"
	}
	return fmt.Sprintf("would save nothing: bundles cost %s a month and avoid %s",
		output.Dollars(s.StoreDollars), output.Dollars(s.TrafficDollars))
}

func FormatCrossZoneBill(z *report.Zones) ZoneBill {
	bill := ZoneBill{Total: "about " + ZoneCostText(z, z.ZoneCost), Notes: crossZoneCostNotes(z)}
	if !z.Complete() {
		bill.Total = fmt.Sprintf("at least $%.2f", z.DollarsPerMonth)
	}
	for _, cause := range billing.ZoneCauses() {
		bill.Causes = append(bill.Causes, FormatCrossZoneBillItem(z, cause, *z.Causes[cause]))
	}
	warn := func(ids []cluster.BrokerID, format string) {
		for _, id := range ids {
			bill.Warnings = append(bill.Warnings, fmt.Sprintf(format, id))
		}
	}
	warn(
		z.PutsFail,
		"Broker %d failed to write a bundle. It sends the records of bucket topics across zones until a probe of the store succeeds.",
	)
	warn(
		z.GetsFail,
		"Broker %d failed to read a bundle. It gets the records of bucket topics across zones until a probe of the store succeeds.",
	)
	warn(z.Missing, "The figures lack broker %d: it did not answer.")
	warn(z.WithoutRack, "The figures lack the traffic to and from broker %d: it has no broker.rack.")
	warn(z.Starting, "The month lacks broker %d: it has just started; ask again in 15 s.")
	return bill
}

func crossZoneCostNotes(z *report.Zones) (notes []string) {
	if z.Switch != nil &&
		len(slices.DeleteFunc(slices.Clone(z.Topics), func(t *billing.ZoneTopic) bool { return t.Switch == nil })) > 1 {
		notes = append(notes, "Topics share bundles. Switching all ordinary topics together "+savingText(z.Switch)+".")
	}
	for _, reason := range slices.Sorted(maps.Keys(z.Direct)) {
		bytes := z.Direct[reason]
		notes = append(notes,
			fmt.Sprintf("Bucket topics have sent %s direct since the start, or %s a month at the recent rate, because %s.",
				output.SizeText(int64(bytes.SinceStart)), output.SizeText(int64(bytes.PerMonth)),
				cmp.Or(storeBypassReasons[reason], reason)))
	}
	if len(z.HeldBack) == 0 && slices.ContainsFunc(z.Topics, func(t *billing.ZoneTopic) bool {
		return t.Switch != nil && t.Switch.UntunedShare >= minUntunedShare
	}) {
		notes = append(notes, ProducerTuningAdvice)
	}
	if z.ClientsHidden && z.Direct["held_back"].SinceStart > 0 {
		notes = append(notes, "The names of the clients that go direct need DescribeConfigs on the cluster.")
	}
	if z.Causes[billing.UnknownCause].SinceStart > 0 {
		notes = append(
			notes,
			"Clients without a zone may or may not cross zones, whatever the write.path. Put `zone=NAME` into their client.id, or set client.zone.networks. "+
				"NAME must equal a broker's rack, which `strandline cluster status` shows.",
		)
		if z.ClientsHidden {
			notes = append(notes, "Their names need DescribeConfigs on the cluster.")
		}
	}
	basis := fmt.Sprintf("A GiB between zones costs $%s.", strconv.FormatFloat(z.Prices[billing.Zone], 'f', -1, 64))
	if z.ObservedSeconds > 0 {
		basis += fmt.Sprintf(" The month is projected from the last %s", units.Millis(1000*int64(z.ObservedSeconds)))
		if z.Rough {
			basis += ", so a burst or a pause counts as if it went on all month"
		}
		basis += "."
		if slices.ContainsFunc(z.Topics, func(t *billing.ZoneTopic) bool { return t.WritePath == config.WritePathBucket }) {
			basis += " That period may include the time before a topic was created or switched; \"since start\" shows at once whether bytes still cross."
		}
	}
	return append(notes, basis)
}
