package protocol

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/integration/kit"
	"strandline/metadata/config"
)

const rightsFile = "testdata/rights-kafka-4.4.0.json"

// unanswered is recorded where Kafka closes the connection. Any answer is accepted then.
const unanswered = "closed"

// The walk's callers are all anonymous. Their ACLs differ by host, so no login is needed.
const (
	permittedHost = "127.0.0.1"
	partlyHost    = "127.0.0.2"
	deniedHost    = "127.0.0.3"
)

// TestWalkOfRights sends every API in every version as a denied, a partly permitted and a
// permitted caller. It compares the denials and authorized operations in each answer with
// Apache Kafka's. Each list of a request names a permitted, a forbidden and two absent
// resources (SE-05, SE-07).
//
// With STRANDLINE_REFERENCE=host:port and STRANDLINE_RECORD=1 it records the answers of a
// new Kafka broker that has the same two settings.
func TestWalkOfRights(t *testing.T) {
	t.Parallel()
	addr := os.Getenv("STRANDLINE_REFERENCE")
	if addr == "" {
		addr = kit.Start(t, map[string]string{
			"authorizer.class.name":          config.StandardAuthorizer,
			"allow.everyone.if.no.acl.found": "true",
		}).Addr
	}
	admin := kit.Dial(t, addr)
	w := rightsWorld{ids: map[string][16]byte{"open-absent": {1, 1}, "shut-absent": {1, 2}}}
	createTopics(admin, 7, false, newTopic("open", 1), newTopic("shut", 1))
	kit.Eventually(t, time.Minute, "the topics exist", func() bool {
		for _, topic := range ask[*kmsg.MetadataResponse](admin, &kmsg.MetadataRequest{Version: 12}).Topics {
			if slices.Contains(rightsNames, *topic.Topic) {
				w.ids[*topic.Topic] = topic.TopicID
			}
		}
		return len(w.ids) == len(rightsNames)
	})
	grantWalkRights(t, admin)
	for kind := range int8(2) {
		kit.Eventually(t, time.Minute, "there is a coordinator", func() bool {
			return ask[*kmsg.FindCoordinatorResponse](admin,
				&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "open", CoordinatorType: kind}).ErrorCode == 0
		})
	}
	kit.Eventually(t, time.Minute, "the groups are loaded", func() bool {
		return ask[*kmsg.OffsetFetchResponse](admin, &kmsg.OffsetFetchRequest{Version: 7, Group: "open"}).ErrorCode == 0
	})
	reached := w.walk(t, addr, apiVersions(admin, 3).ApiKeys)
	if reference() {
		if os.Getenv("STRANDLINE_RECORD") == "1" {
			b, err := json.Marshal(reached)
			require.NoError(t, err)
			require.NoError(t,
				os.WriteFile(rightsFile, append(bytes.ReplaceAll(b, []byte(`","`), []byte("\",\n\"")), '\n'), 0o644))
		}
		return
	}
	var recorded map[string]string
	b, err := os.ReadFile(rightsFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(b, &recorded))
	// Kafka also tells the id of a forbidden topic
	recorded["AlterShareGroupOffsets 0 partly open"] = "/shut-absent/=29 /shut/=29"
	for id, got := range reached {
		want, ok := recorded[id]
		assert.True(t, ok && (want == got || want == unanswered), "%s: Kafka %q (recorded: %t), here %q", id, want, ok, got)
	}
}

func grantWalkRights(t *testing.T, admin *kit.Raw) {
	req := &kmsg.CreateACLsRequest{Version: 3}
	allow := func(host string, resource kmsg.ACLResourceType, name string, operations ...kmsg.ACLOperation) {
		pattern := kmsg.ACLResourcePatternTypeLiteral
		if name == "open" {
			pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		for _, op := range operations {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType:        resource,
				ResourceName:        name,
				ResourcePatternType: pattern,
				Principal:           "User:ANONYMOUS",
				Host:                host,
				Operation:           op,
				PermissionType:      kmsg.ACLPermissionTypeAllow,
			})
		}
	}
	allow(permittedHost, kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationAll)
	for _, resource := range []kmsg.ACLResourceType{
		kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId,
	} {
		allow(permittedHost, resource, "*", kmsg.ACLOperationAll)
	}
	allow(partlyHost, kmsg.ACLResourceTypeTopic, "open", kmsg.ACLOperationRead, kmsg.ACLOperationWrite,
		kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs)
	allow(partlyHost, kmsg.ACLResourceTypeGroup, "open", kmsg.ACLOperationRead, kmsg.ACLOperationDelete)
	allow(partlyHost, kmsg.ACLResourceTypeTransactionalId, "open", kmsg.ACLOperationWrite)
	allow(partlyHost, kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationDescribe)
	for _, r := range ask[*kmsg.CreateACLsResponse](admin, req).Results {
		same(t, nil, r.ErrorCode)
	}
	kit.Eventually(t, time.Minute, "the broker has the ACLs", func() bool {
		all := &kmsg.DescribeACLsRequest{
			Version:             3,
			ResourceType:        1,
			ResourcePatternType: 1,
			Operation:           1,
			PermissionType:      1,
		}
		return len(ask[*kmsg.DescribeACLsResponse](admin, all).Resources) == 7
	})
}

// rightsWorld builds the walk's requests and reads its answers.
type rightsWorld struct {
	ids     map[string][16]byte
	key     int16
	version int16
	subject string // the request's own group or transactional id
}

var rightsNames = []string{"open", "shut", "open-absent", "shut-absent"}

func (w rightsWorld) walk(t *testing.T, addr string, apis []kmsg.ApiVersionsResponseApiKey) map[string]string {
	const deleteTopics, handshake, authenticate = 20, 17, 36
	apis = slices.DeleteFunc(apis, func(a kmsg.ApiVersionsResponseApiKey) bool {
		_, served := api.Lookup(a.ApiKey)
		return !served || a.ApiKey == handshake || a.ApiKey == authenticate
	})
	at := slices.IndexFunc(apis, func(a kmsg.ApiVersionsResponseApiKey) bool { return a.ApiKey == deleteTopics })
	apis = slices.Concat(apis[:at], apis[at+1:], apis[at:at+1]) // the permitted caller deletes the topics last
	reached := map[string]string{}
	for _, caller := range [][2]string{{"denied", deniedHost}, {"partly", partlyHost}, {"permitted", permittedHost}} {
		dial := func() *kit.Raw {
			conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(caller[1])}}).Dial("tcp", addr)
			require.NoError(t, err)
			return kit.NewRaw(t, conn)
		}
		c := dial()
		for _, a := range apis {
			served, _ := api.Lookup(a.ApiKey)
			for w.key, w.version = a.ApiKey,
				max(served.Min, served.AdvertisedMin); w.version <= min(a.MaxVersion, served.Max, kmsg.RequestForKey(w.key).MaxVersion()); w.version++ {
				for _, w.subject = range map[bool][]string{false: {"open"}, true: {"open", "shut"}}[caller[0] == "partly"] {
					req := kmsg.RequestForKey(w.key)
					w.fill(reflect.ValueOf(req).Elem(), "")
					req.SetVersion(w.version)
					id := fmt.Sprint(kmsg.NameForKey(w.key), " ", w.version, " ", caller[0], " ", w.subject)
					resp, err := c.Try(req)
					if err != nil && reference() {
						reached[id], c = unanswered, dial()
						continue
					}
					require.NoError(t, err, id)
					found := w.denials(reflect.ValueOf(resp).Elem(), "")
					slices.Sort(found)
					reached[id] = strings.Join(found, " ")
				}
			}
		}
	}
	return reached
}

// fill sets a request's fields by their names. item is the resource of the enclosing list item.
func (w rightsWorld) fill(v reflect.Value, item string) {
	v.Addr().MethodByName("Default").Call(nil)
	own := cmp.Or(item, w.subject)
	values := map[string]any{
		"Topic":                              own,
		"Group":                              own,
		"GroupID":                            own,
		"TransactionalID":                    own,
		"CoordinatorKey":                     own,
		"ResourceName":                       own,
		"MemberID":                           "member",
		"Name":                               "name",
		"ProtocolType":                       "consumer",
		"Protocol":                           "range",
		"Type":                               "user",
		"Dir":                                "/absent",
		"Acks":                               1,
		"Records":                            records("v"),
		"TimeoutMillis":                      1000,
		"TransactionTimeoutMillis":           10_000,
		"ValidateOnly":                       true,
		"NumPartitions":                      1,
		"ReplicationFactor":                  1,
		"Count":                              2,
		"ResourceType":                       2,
		"ResourcePatternType":                3,
		"Operation":                          3,
		"PermissionType":                     3,
		"Principal":                          "User:other",
		"Host":                               "*",
		"BrokerID":                           99,
		"ControllerID":                       99,
		"VoterID":                            99,
		"ResponsePartitionLimit":             100,
		"Feature":                            "absent",
		"UpgradeType":                        1,
		"MaxVersionLevel":                    1,
		"Mechanism":                          1,
		"AllowAutoTopicCreation":             w.subject == "shut",
		"CoordinatorType":                    w.version % 2,
		"SessionEpoch":                       -1,
		"ReplicaID":                          -1,
		"IncludeAuthorizedOperations":        true,
		"IncludeClusterAuthorizedOperations": true,
		"IncludeTopicAuthorizedOperations":   true,
		"ClientSoftwareName":                 "walk",
		"ClientSoftwareVersion":              "1",
	}
	if w.key == 78 || w.key == 79 { // ShareFetch opens the session in which ShareAcknowledge goes on
		values["GroupID"], values["ShareSessionEpoch"] = own, (w.key-78)*w.version
		values["AcknowledgementBatches"] = nil
	}
	if w.key == 1 && w.subject == "shut" {
		values[map[bool]string{false: "ReplicaID", true: "ID"}[w.version >= 15]] = 99
	}
	// Metadata and DeleteTopics take a name or an id.
	if either := w.key == 3 || w.key == 20; !either || (w.subject == "shut" && (w.key == 20 || w.version >= 12)) {
		values["TopicID"] = w.ids[own]
		if either {
			delete(values, "Topic")
		}
	}
	for i := range v.NumField() {
		f, name := v.Field(i), v.Type().Field(i).Name
		value, named := values[name]
		switch {
		case named && value == nil:
		case named && f.Kind() == reflect.Pointer:
			f.Set(reflect.ValueOf(new(value.(string))))
		case named:
			f.Set(reflect.ValueOf(value).Convert(f.Type()))
		case name == "Topology":
			f.Set(reflect.ValueOf(&kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: rightsNames}},
			}))
		case name == "ReplicaState":
			w.fill(f, item)
		case f.Kind() == reflect.Slice && name != "ForgottenTopics" && name != "ReplicaAssignment" && name != "Configs" &&
			name != "Upsertions":
			w.fillList(f, name, item)
		}
	}
}

func (w rightsWorld) fillList(f reflect.Value, name, item string) {
	names := []string{item}
	if slices.Contains([]string{
		"Topics", "TopicNames", "SubscribedTopicNames", "Groups", "GroupIDs", "CoordinatorKeys",
		"TransactionalIDs", "Resources",
	}, name) {
		names = rightsNames
		if w.key == 78 || w.key == 79 { // Kafka fails the whole request for an unknown topic id
			names = names[:2]
		}
	} else if f.Type().Elem().Kind() != reflect.Struct && name != "Partitions" {
		return
	}
	f.Set(reflect.MakeSlice(f.Type(), len(names), len(names)))
	for i, item := range names {
		switch e := f.Index(i); e.Kind() {
		case reflect.Struct:
			w.fill(e, item)
		case reflect.String:
			e.SetString(item)
		}
	}
}

// denials lists an answer's authorization errors and authorized operations, each with its place.
func (w rightsWorld) denials(v reflect.Value, place string) (found []string) {
	for _, field := range []string{"Topic", "Group", "GroupID", "Key", "TransactionalID", "ResourceName"} {
		if f := reflect.Indirect(v.FieldByName(field)); f.Kind() == reflect.String && f.String() != "" {
			place += f.String()
		}
	}
	for name, id := range w.ids {
		if f := v.FieldByName("TopicID"); f.IsValid() && f.Interface() == id {
			place += "#" + name
		}
	}
	for i := range v.NumField() {
		switch f, name := v.Field(i), v.Type().Field(i).Name; {
		case strings.HasSuffix(name, "ErrorCode") && slices.Contains([]int64{29, 30, 31, 53}, f.Int()):
			found = append(found, fmt.Sprint(place, "=", f.Int()))
		case strings.HasSuffix(name, "AuthorizedOperations") && f.Int() >= 0 && !strings.Contains(place, "absent"):
			// these may be created meanwhile
			found = append(found, fmt.Sprintf("%s:%#x", place, f.Int()))
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
			for j := range f.Len() {
				found = append(found, w.denials(f.Index(j), place+"/")...)
			}
		}
	}
	return found
}
