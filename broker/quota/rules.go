package quota

import (
	"strings"

	"strandline/metadata/access"
)

// kind is one of the five quotas.
type kind int8

const (
	produced kind = iota
	fetched
	requestTime
	mutations
	connections
)

// requestKinds counts the kinds that limit a connection's requests. Those are all before connections.
const requestKinds = connections

// configKeys are Kafka's configuration keys of the quota kinds.
var configKeys = [...]string{
	access.ProducerByteRate, access.ConsumerByteRate, access.RequestPercentage, access.ControllerMutationRate,
	access.ConnectionCreationRate,
}

// identity is the sender of a request.
type identity struct{ user, clientID string }

// clientNameBytesMax is how many bytes of a name are kept. A client id may have 32 KiB.
const clientNameBytesMax = 256

// truncated returns an identity that is small enough to keep after its connection closed.
func (id identity) truncated() identity {
	cut := func(s string) string {
		if len(s) > clientNameBytesMax {
			return strings.Clone(s[:clientNameBytesMax])
		}
		return s
	}
	return identity{cut(id.user), cut(id.clientID)}
}

// accountKey identifies an account. For a default quota, owner has the actual user or client id.
type accountKey struct {
	kind   kind
	entity access.Entity
	owner  identity // for connections, clientID holds the address
}

// limit is the quota that applies to a client. The zero value is no limit.
type limit struct {
	applies   bool
	perSecond float64
	account   accountKey
}

// limitOf finds a client's quota in Kafka's order of precedence. A quota that names no client id is shared by all of
// the user's clients, and a quota that names no user is shared by all users. A default quota applies separately to each
// user or client id.
func limitOf(tables access.Tables, k kind, id identity) limit {
	for _, user := range []access.Name{access.NameOf(id.user), access.DefaultName, {}} {
		for _, client := range []access.Name{access.NameOf(id.clientID), access.DefaultName, {}} {
			entity := access.Entity{User: user, ClientID: client}
			value, ok := tables.Quota(entity, configKeys[k])
			if !ok {
				continue
			}
			var owner identity
			if user == access.DefaultName {
				owner.user = id.user
			}
			if client == access.DefaultName {
				owner.clientID = id.clientID
			}
			return limit{true, value, accountKey{k, entity, owner.truncated()}}
		}
	}
	return limit{}
}

// limitOfAddress finds the connection_creation_rate of an IP address.
func limitOfAddress(tables access.Tables, ip string) limit {
	for _, name := range []access.Name{access.NameOf(ip), access.DefaultName} {
		entity := access.Entity{IP: name}
		if value, ok := tables.Quota(entity, configKeys[connections]); ok {
			return limit{true, value, accountKey{connections, entity, identity{clientID: ip}}}
		}
	}
	return limit{}
}
