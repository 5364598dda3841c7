package wire

// The API keys that are used outside the table of APIs in broker/api.
const (
	KeyProduce                 int16 = 0
	KeyFetch                   int16 = 1
	KeyMetadata                int16 = 3
	KeyOffsetCommit            int16 = 8
	KeyFindCoordinator         int16 = 10
	KeyAPIVersions             int16 = 18
	KeyDeleteTopics            int16 = 20
	KeyDeleteRecords           int16 = 21
	KeyAlterConfigs            int16 = 33
	KeyAlterReplicaLogDirs     int16 = 34
	KeyIncrementalAlterConfigs int16 = 44
	KeyShareFetch              int16 = 78
)

// API says which versions of a request are served, and thereby which are
// advertised. Versions are inclusive bounds.
type API struct {
	Key  int16
	Name string
	// Min and Max are the versions that are decoded and answered.
	Min, Max int16
	// AdvertisedMin is the minimum version that ApiVersions reports, which is that of Apache Kafka 4. It may be below Min:
	// old librdkafka disables compression unless Produce v0 is advertised. It may be above Min: sarama before 1.41 sends
	// OffsetCommit v1 whatever is advertised.
	AdvertisedMin int16
	// Older is how many versions below Min are decoded too. They are served and
	// advertised only with compat.legacy.clients.
	Older int16
	// Unstable is how many versions above Max are answered but not advertised.
	Unstable int16
	// Flexible is the first version with tagged fields.
	Flexible int16
	Shape    Shape
}

// LowestDecoded is the lowest version that is decoded.
func (a *API) LowestDecoded() int16 { return a.Min - a.Older }

// LowestAdvertised returns the minimum version for ApiVersions. includeLegacy adds the versions of
// compat.legacy.clients.
func (a *API) LowestAdvertised(includeLegacy bool) int16 {
	if includeLegacy {
		return min(a.AdvertisedMin, a.LowestDecoded())
	}
	return a.AdvertisedMin
}

// IsFlexible reports whether the version has tagged fields.
func (a *API) IsFlexible(version int16) bool { return version >= a.Flexible }

// Fetch describes the Fetch API. It is declared here because both the client handlers and replication serve it.
var Fetch = API{
	Key:           KeyFetch,
	Name:          "Fetch",
	Min:           4,
	Max:           18,
	AdvertisedMin: 4,
	Older:         4,
	Flexible:      12,
	Shape: ParseShape("i32@-14 i32 i32 i32@3- i8@4- i32@7- i32@7- " +
		"[ str@-12 uuid@13- [ i32 i32@9- i64 i32@12- i64@5- i32 ] ] " +
		"[ str@-12 uuid@13- ( i32 ) ]@7- str@11-"),
}
