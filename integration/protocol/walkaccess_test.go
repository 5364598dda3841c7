package protocol

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The walk's brokers have no authorizer, and these rows store nothing. Package
// integration/security covers the changes.

// stateless is a scenario that needs no fixture. Users are compared in the order of their names.
func stateless(name string, req func() kmsg.Request) scenario {
	return scenario{
		name: name,
		ask:  func(*world, int16) kmsg.Request { return req() },
		mean: func(_ *world, resp kmsg.Response) {
			switch r := resp.(type) {
			case *kmsg.AlterUserSCRAMCredentialsResponse:
				slices.SortFunc(r.Results, func(a, b kmsg.AlterUserSCRAMCredentialsResponseResult) int {
					return cmp.Compare(a.User, b.User)
				})
			case *kmsg.DescribeUserSCRAMCredentialsResponse:
				slices.SortFunc(r.Results, func(a, b kmsg.DescribeUserSCRAMCredentialsResponseResult) int {
					return cmp.Compare(a.User, b.User)
				})
			}
		},
	}
}

var describeACLsRow = walkRow{scenarios: []scenario{stateless("without an authorizer", func() kmsg.Request {
	return &kmsg.DescribeACLsRequest{
		ResourceType:        2,
		ResourceName:        new("t"),
		ResourcePatternType: 4,
		Principal:           new("User:a"),
		Host:                new("*"),
		Operation:           3,
		PermissionType:      3,
	}
})}}

var createACLsRow = walkRow{scenarios: []scenario{stateless("without an authorizer", func() kmsg.Request {
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		{
			ResourceType:        2,
			ResourceName:        "t",
			ResourcePatternType: 4,
			Principal:           "User:a",
			Host:                "*",
			Operation:           3,
			PermissionType:      3,
		},
	}}
})}}

var deleteACLsRow = walkRow{scenarios: []scenario{stateless("without an authorizer", func() kmsg.Request {
	return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
		{
			ResourceType:        2,
			ResourceName:        new("t"),
			ResourcePatternType: 4,
			Principal:           new("User:a"),
			Host:                new("*"),
			Operation:           3,
			PermissionType:      3,
		},
	}}
})}}

type quotaComponent = kmsg.DescribeClientQuotasRequestComponent

func quotasOf(name string, components ...quotaComponent) scenario {
	return stateless(name, func() kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: components, Strict: true}
	})
}

var describeQuotasRow = walkRow{scenarios: []scenario{
	quotasOf("none match", quotaComponent{EntityType: "user", Match: new("absent")},
		quotaComponent{EntityType: "client-id", MatchType: 2}),
	quotasOf("an unknown type", quotaComponent{EntityType: "group", MatchType: 1}),
	quotasOf("an exact match without a name", quotaComponent{EntityType: "user"}),
	quotasOf("an address and a user",
		quotaComponent{EntityType: "user", MatchType: 1}, quotaComponent{EntityType: "ip", MatchType: 1}),
}}

func quotaChange(name, entityType, entity, key string, value float64) scenario {
	return stateless(name, func() kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entityType, Name: &entity}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "unknown", Remove: true}, {Key: key, Value: value}},
		}}}
	})
}

var alterQuotasRow = walkRow{scenarios: []scenario{
	quotaChange("validated only", "user", "a", "request_percentage", 1.5),
	quotaChange("a fraction of a byte", "user", "a", "producer_byte_rate", 1.5),
	quotaChange("zero", "ip", "127.0.0.1", "connection_creation_rate", 0),
	quotaChange("a key of another type", "client-id", "c", "connection_creation_rate", 1),
	quotaChange("an unknown type", "group", "g", "producer_byte_rate", 1),
}}

var describeCredentialsRow = walkRow{scenarios: []scenario{stateless("absent and repeated", func() kmsg.Request {
	return &kmsg.DescribeUserSCRAMCredentialsRequest{
		Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "a"}, {Name: "b"}, {Name: "b"}},
	}
})}}

var alterCredentialsRow = walkRow{scenarios: []scenario{stateless("refused", func() kmsg.Request {
	upsert := func(name string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name:           name,
			Mechanism:      mechanism,
			Iterations:     iterations,
			Salt:           []byte("s"),
			SaltedPassword: []byte("p"),
		}
	}
	return &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "absent", Mechanism: 1}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			upsert("", 1, 4096), upsert("few", 1, 4095), upsert("many", 1, 16385), upsert("md5", 3, 4096),
			upsert("twice", 1, 4096), upsert("twice", 2, 4096),
		},
	}
})}}

var saslHandshakeRow = walkRow{scenarios: []scenario{stateless("on a listener without SASL", func() kmsg.Request {
	return &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
})}}

var saslAuthenticateRow = walkRow{scenarios: []scenario{stateless("on a listener without SASL", func() kmsg.Request {
	return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("x")}
})}}
