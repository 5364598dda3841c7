package config

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

// Prices maps billing items to dollars: the object store's storage, put, list, get, delete and download, and "zone" for
// cross-zone traffic. The unit is part of each item's config key; see PriceKeys.
type Prices map[string]float64

const pricePrefix = "remote.price."

// PriceKeys returns the keys of the price table. The defaults are those of
// S3 Standard and EC2 in us-east-1.
func PriceKeys() []Key {
	key := func(name, dollars, what string) Key {
		return defineKey(pricePrefix+name, Double, dollars, priceRule{},
			"For the cost estimate: dollars for "+what+
				" The default is AWS's price; gs:// and azblob:// stores default to their own cloud's.").notInKafka()
	}
	return []Key{
		key("storage.per.gib.month", "0.023", "storing one GiB for a month."),
		key("put.per.1000", "0.005", "1,000 PUT or POST requests. Each part of an upload is one."),
		key("list.per.1000", "0.005", "1,000 pages of listings."),
		key("get.per.1000", "0.0004", "1,000 GET or HEAD requests."),
		key("delete.per.1000", "0", "1,000 requests that delete objects or abort an upload."),
		key("download.per.gib", "0", "downloading one GiB: transfer and retrieval fees together."),
		key("zone.traffic.per.gib", "0.02", "one GiB between two zones: the sender's and the receiver's fees together."),
	}
}

// PriceList is the default prices of one cloud.
type PriceList struct {
	Scheme string // of the store's URL
	Name   string
	Prices Prices
}

// PriceLists returns the list prices of each cloud, without discounts.
func PriceLists() []PriceList {
	return []PriceList{
		{"s3", "S3 Standard in us-east-1", DefaultPrices()},
		{
			"gs", "Google Cloud Storage Standard in us-central1",
			Prices{"storage": 0.02, "put": 0.005, "list": 0.005, "get": 0.0004, "delete": 0, "download": 0, "zone": 0.01},
		},
		{
			"azblob", "Azure Blob Storage Hot ZRS in East US",
			Prices{"storage": 0.026, "put": 0.00625, "list": 0.00625, "get": 0.0004, "delete": 0, "download": 0, "zone": 0},
		},
	}
}

// ByKey returns the price that a key of PriceKeys sets.
func (p Prices) ByKey(key string) float64 { return p[billingItemOfPriceKey(key)] }

// priceMax keeps every estimate finite.
const priceMax = 1_000_000

type priceRule struct{}

func (priceRule) violation(_ string, v any) string {
	if f, _ := v.(float64); math.Signbit(f) || math.IsNaN(f) || f > priceMax {
		return fmt.Sprintf("Value must be between 0 and %d", priceMax)
	}
	return ""
}

func billingItemOfPriceKey(key string) string {
	item, _, _ := strings.Cut(strings.TrimPrefix(key, pricePrefix), ".")
	return item
}

// prices returns the price list of the store's cloud, overridden by the keys that are set.
func (v values) prices() Prices {
	p := DefaultPrices()
	for _, list := range PriceLists() {
		if strings.HasPrefix(cmp.Or(v.text("remote.store.url"), v.text(AttachURLKey)), list.Scheme+":") {
			p = list.Prices
		}
	}
	for _, k := range PriceKeys() {
		if _, set := v[k.Name]; set {
			p[billingItemOfPriceKey(k.Name)], _ = v.get(k.Name).(float64)
		}
	}
	return p
}

// DefaultPrices returns the defaults of PriceKeys.
func DefaultPrices() Prices {
	p := Prices{}
	for _, k := range PriceKeys() {
		p[billingItemOfPriceKey(k.Name)], _ = values{}.get(k.Name).(float64)
	}
	return p
}

// Set applies one key of a price file. It ignores other broker keys, so a whole server configuration is a valid price
// file.
func (p Prices) Set(key, value string) error {
	k, known := BrokerKey(key)
	if !known {
		var names []string
		for _, k := range PriceKeys() {
			names = append(names, k.Name)
		}
		return keyErr(key, "unknown key %.60q; the keys of prices are %s", key, strings.Join(names, ", "))
	}
	if !strings.HasPrefix(key, pricePrefix) {
		return nil
	}
	_, v, err := k.parse(value)
	if err != nil {
		return keyErr(key,
			"%s is %.60q; want only a number from 0 to %d, such as 0.023, without a comma, currency sign, quotes or comment",
			key, value, priceMax)
	}
	p[billingItemOfPriceKey(key)], _ = v.(float64)
	return nil
}
