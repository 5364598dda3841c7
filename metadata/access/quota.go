package access

import (
	"math"

	"strandline/internal/varint"
)

// Quota keys. ConnectionCreationRate applies to IP addresses; the other keys apply to users and client ids.
const (
	ProducerByteRate       = "producer_byte_rate"
	ConsumerByteRate       = "consumer_byte_rate"
	RequestPercentage      = "request_percentage"
	ControllerMutationRate = "controller_mutation_rate"
	ConnectionCreationRate = "connection_creation_rate"
)

// NameKind says how an entity refers to a user, a client id or an address.
type NameKind int8

// The ways in which a quota's entity can name a user, a client id or an address.
const (
	Absent NameKind = iota
	Default
	Named
)

// Name is the user, client id or address in a quota's Entity. The zero value is absent.
type Name struct {
	Kind NameKind
	Name string // empty unless Kind is Named
}

// DefaultName stands for every name without a quota of its own.
var DefaultName = Name{Kind: Default}

// NameOf returns the Name of one specific user, client id or address.
func NameOf(name string) Name { return Name{Kind: Named, Name: name} }

// Entity is the subject of a quota: a user, a client id, both, or an address in the form
// that netip prints.
type Entity struct{ User, ClientID, IP Name }

// Quota is one limit of one entity.
type Quota struct {
	Entity Entity
	Key    string
	Value  float64
}

// Row returns the row that stores the quota.
func (q Quota) Row() Row {
	return Row{
		Key:   string(quotaKey(q.Entity, q.Key)),
		Value: string(varint.Uint([]byte(valueVersion), math.Float64bits(q.Value))),
	}
}

func quotaKey(e Entity, key string) []byte {
	b := append(make([]byte, 0, 96), quotaKeyPrefix)
	for _, n := range [...]Name{e.User, e.ClientID, e.IP} {
		b = varint.String(append(b, byte(n.Kind)), n.Name)
	}
	return varint.String(b, key)
}

func readQuota(key, value *varint.Reader) Quota {
	name := func() Name { return Name{Kind: NameKind(key.Byte()), Name: key.String()} }
	return Quota{
		Entity: Entity{User: name(), ClientID: name(), IP: name()},
		Key:    key.String(),
		Value:  math.Float64frombits(value.Uint()),
	}
}

// Quota finds the quota of exactly this entity. It does not fall back to defaults.
func (t Tables) Quota(e Entity, key string) (float64, bool) {
	q, ok := t.Quotas.get(quotaKey(e, key))
	return q.Value, ok
}
