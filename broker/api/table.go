package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
	"strandline/metadata/access"
)

// apiEntry is one API: what ApiVersions advertises, and how a request is served.
type apiEntry struct {
	wire.API
	// shape describes the request's fields in the syntax of wire.ParseShape.
	shape string
	// needs declares the ACL permissions that the API requires.
	needs accessRule
	serve handlerFunc
	// reads is true if a request changes nothing; see OnlyReads.
	reads bool
}

// handlerFunc serves a request after the check of its version and shape. Its results are
// those of Handler.Serve.
type handlerFunc func(*Handler, context.Context, call, *wire.Out) (DeferredResponse, error)

// apisByKey indexes apiTable. init fills it, because a handler that referred to apiTable would
// cause an initialization cycle.
var apisByKey [128]*apiEntry

func init() {
	for i := range apiTable {
		r := &apiTable[i]
		if r.Shape == nil {
			r.Shape = wire.ParseShape(r.shape)
		}
		apisByKey[r.Key] = r
	}
}

// apiTable lists every API that is served, ordered by key.
var apiTable = []apiEntry{
	{
		API:   wire.API{Key: 0, Name: "Produce", Min: 3, Max: 13, AdvertisedMin: 0, Older: 3, Flexible: 9},
		shape: "str?@3- i16 i32 [ str@-12 uuid@13- [ i32 bytes? ] ]",
		needs: perItemAccessRule("Write on each topic, and on the transactional id"),
		serve: (*Handler).produce,
	},
	{
		API:   wire.Fetch,
		needs: perItemAccessRule("Read on each topic; with a replica id, ClusterAction on the cluster instead"),
		serve: (*Handler).fetch,
		reads: true,
	},
	{
		API:   wire.API{Key: 2, Name: "ListOffsets", Min: 0, Max: 11, AdvertisedMin: 1, Flexible: 6},
		shape: "i32 i8@2- [ str [ i32 i32@4- i64 i32@-0 ] ] i32@10-",
		needs: perItemAccessRule("Describe on each topic"),
		serve: syncHandler((*Handler).listOffsets),
		reads: true,
	},
	{
		API:   wire.API{Key: 3, Name: "Metadata", Min: 0, Max: 13, AdvertisedMin: 0, Flexible: 9},
		shape: "[ uuid@10- str@-9 str?@10- ] i8@4- i8@8-10 i8@8-",
		needs: perItemAccessRule("Describe on each topic; to create it, Create on it or the cluster"),
		serve: syncHandler((*Handler).metadata),
	},
	{
		API:   wire.API{Key: 8, Name: "OffsetCommit", Min: 0, Max: 10, AdvertisedMin: 2, Flexible: 8},
		shape: "str i32@1- str@1- str?@7- i64@2-4 [ str@-9 uuid@10- [ i32 i64 i64@1-1 i32@6- str? ] ]",
		needs: readGroupAccessRule.and(perItemAccessRule("Read on each topic")),
		serve: syncHandler((*Handler).offsetCommit),
	},
	{
		API:   wire.API{Key: 9, Name: "OffsetFetch", Min: 0, Max: 10, AdvertisedMin: 1, Flexible: 6},
		shape: "str@-7 [ str ( i32 ) ]@-7 [ str str?@9- i32@9- [ str@-9 uuid@10- ( i32 ) ] ]@8- i8@7-",
		needs: perItemAccessRule("Describe on each group and topic"),
		serve: syncHandler((*Handler).offsetFetch),
		reads: true,
	},
	{
		API:   wire.API{Key: 10, Name: "FindCoordinator", Min: 0, Max: 6, AdvertisedMin: 0, Flexible: 3},
		shape: "str@-3 i8@1- ( str )@4-",
		needs: perItemAccessRule("Describe on each group or transactional id"),
		serve: syncHandler((*Handler).findCoordinator),
	},
	{
		API:   wire.API{Key: 11, Name: "JoinGroup", Min: 0, Max: 9, AdvertisedMin: 0, Flexible: 6},
		shape: "str i32 i32@1- str str?@5- str [ str bytes ] str?@8-",
		needs: readGroupAccessRule,
		serve: syncHandler((*Handler).joinGroup),
	},
	{
		API:   wire.API{Key: 12, Name: "Heartbeat", Min: 0, Max: 4, AdvertisedMin: 0, Flexible: 4},
		shape: "str i32 str str?@3-",
		needs: readGroupAccessRule,
		serve: syncHandler((*Handler).heartbeat),
	},
	{
		API:   wire.API{Key: 13, Name: "LeaveGroup", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 4},
		shape: "str str@-2 [ str str? str?@5- ]@3-",
		needs: readGroupAccessRule,
		serve: syncHandler((*Handler).leaveGroup),
	},
	{
		API:   wire.API{Key: 14, Name: "SyncGroup", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 4},
		shape: "str i32 str str?@3- str?@5- str?@5- [ str bytes ]",
		needs: readGroupAccessRule,
		serve: syncHandler((*Handler).syncGroup),
	},
	{
		API:   wire.API{Key: 15, Name: "DescribeGroups", Min: 0, Max: 6, AdvertisedMin: 0, Flexible: 5},
		shape: "( str ) i8@3-",
		needs: perItemAccessRule("Describe on each group"),
		serve: syncHandler((*Handler).describeGroups),
		reads: true,
	},
	{
		API:   wire.API{Key: 16, Name: "ListGroups", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 3},
		shape: "( str )@4- ( str )@5-",
		needs: perItemAccessRule("Describe on the cluster, or on each listed group"),
		serve: syncHandler((*Handler).listGroups),
		reads: true,
	},
	{
		API:   wire.API{Key: 17, Name: "SaslHandshake", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 2},
		shape: "str",
		needs: noRightsNeeded,
		serve: syncHandler((*Handler).saslHandshake),
	},
	{
		API:   wire.API{Key: 18, Name: "ApiVersions", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 3},
		shape: "str@3- str@3- str?@5- i32@5-",
		needs: noRightsNeeded,
		serve: syncHandler((*Handler).apiVersions),
	},
	{
		API:   wire.API{Key: 19, Name: "CreateTopics", Min: 2, Max: 7, AdvertisedMin: 2, Flexible: 5},
		shape: "[ str i32 i16 [ i32 ( i32 ) ] [ str str? ] ] i32 i8",
		needs: perItemAccessRule("Create on the cluster or each topic"),
		serve: syncHandler((*Handler).createTopics),
	},
	{
		API:   wire.API{Key: 20, Name: "DeleteTopics", Min: 1, Max: 6, AdvertisedMin: 1, Flexible: 4},
		shape: "( str )@-5 [ str? uuid ]@6- i32",
		needs: perItemAccessRule("Delete on the cluster or each topic"),
		serve: syncHandler((*Handler).deleteTopics),
	},
	{
		API:   wire.API{Key: 21, Name: "DeleteRecords", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 2},
		shape: "[ str [ i32 i64 ] ] i32",
		needs: perItemAccessRule("Delete on each topic"),
		serve: syncHandler((*Handler).deleteRecords),
	},
	{
		API:   wire.API{Key: 22, Name: "InitProducerId", Min: 0, Max: 5, Unstable: 1, AdvertisedMin: 0, Flexible: 2},
		shape: "str? i32 i64@3- i16@3- i8@6- i8@6-",
		needs: perItemAccessRule(
			"Write on the transactional id; without one, Write on some topic or IdempotentWrite on the cluster"),
		serve: (*Handler).initProducerIDOrTwoPhase,
	},
	{
		API:   wire.API{Key: 23, Name: "OffsetForLeaderEpoch", Min: 2, Max: 4, AdvertisedMin: 2, Flexible: 4},
		shape: "i32@3- [ str [ i32 i32 i32 ] ]",
		needs: perItemAccessRule("ClusterAction on the cluster, or Describe on each topic"),
		serve: syncHandler((*Handler).offsetForLeaderEpoch),
		reads: true,
	},
	{
		API:   wire.API{Key: 24, Name: "AddPartitionsToTxn", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 3},
		shape: "str@-3 i64@-3 i16@-3 [ str ( i32 ) ]@-3 [ str i64 i16 i8 [ str ( i32 ) ] ]@4-",
		needs: perItemAccessRule(
			"Write on the transactional id and each topic; from version 4, ClusterAction on the cluster instead"),
		serve: syncHandler((*Handler).addPartitionsToTxn),
	},
	{
		API:   wire.API{Key: 25, Name: "AddOffsetsToTxn", Min: 0, Max: 4, AdvertisedMin: 0, Flexible: 3},
		shape: "str i64 i16 str",
		needs: writeTxnAccessRule.and(readGroupAccessRule),
		serve: syncHandler((*Handler).addOffsetsToTxn),
	},
	{
		API:   wire.API{Key: 26, Name: "EndTxn", Min: 0, Max: 5, AdvertisedMin: 0, Flexible: 3},
		shape: "str i64 i16 i8",
		needs: writeTxnAccessRule,
		serve: syncHandler((*Handler).endTxn),
	},
	{
		API:   wire.API{Key: 27, Name: "WriteTxnMarkers", Min: 1, Max: 2, AdvertisedMin: 1, Flexible: 1},
		shape: "[ i64 i16 i8 [ str ( i32 ) ] i32 i8@2- ]",
		needs: perItemAccessRule("Alter or ClusterAction on the cluster"),
		serve: syncHandler((*Handler).writeTxnMarkers),
	},
	{
		API:   wire.API{Key: 28, Name: "TxnOffsetCommit", Min: 0, Max: 6, AdvertisedMin: 0, Flexible: 3},
		shape: "str str i64 i16 i32@3- str@3- str?@3- [ str@-5 uuid@6- [ i32 i64 i32@2- str? ] ]",
		needs: writeTxnAccessRule.and(readGroupAccessRule).and(perItemAccessRule("Read on each topic")),
		serve: syncHandler((*Handler).txnOffsetCommit),
	},
	{
		API:   wire.API{Key: 29, Name: "DescribeAcls", Min: 1, Max: 3, AdvertisedMin: 1, Flexible: 2},
		shape: "i8 str? i8 str? str? i8 i8",
		needs: clusterAccessRule(access.Describe),
		serve: syncHandler((*Handler).describeACLs),
		reads: true,
	},
	{
		API:   wire.API{Key: 30, Name: "CreateAcls", Min: 1, Max: 3, AdvertisedMin: 1, Flexible: 2},
		shape: "[ i8 str i8 str str i8 i8 ]",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).createACLs),
	},
	{
		API:   wire.API{Key: 31, Name: "DeleteAcls", Min: 1, Max: 3, AdvertisedMin: 1, Flexible: 2},
		shape: "[ i8 str? i8 str? str? i8 i8 ]",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).deleteACLs),
	},
	{
		API:   wire.API{Key: 32, Name: "DescribeConfigs", Min: 1, Max: 4, AdvertisedMin: 1, Flexible: 4},
		shape: "[ i8 str ( str ) ] i8 i8@3-",
		needs: perItemAccessRule("DescribeConfigs on each topic or group, or on the cluster for a broker"),
		serve: syncHandler((*Handler).describeConfigs),
		reads: true,
	},
	{
		API:   wire.API{Key: 33, Name: "AlterConfigs", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 2},
		shape: "[ i8 str [ str str? ] ] i8",
		needs: perItemAccessRule("AlterConfigs on each topic or group, or on the cluster for a broker"),
		serve: syncHandler((*Handler).alterConfigs),
	},
	{
		API:   wire.API{Key: 34, Name: "AlterReplicaLogDirs", Min: 1, Max: 2, AdvertisedMin: 1, Flexible: 2},
		shape: "[ str [ str ( i32 ) ] ]",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).alterReplicaLogDirs),
	},
	{
		API:   wire.API{Key: 35, Name: "DescribeLogDirs", Min: 1, Max: 5, AdvertisedMin: 1, Flexible: 2},
		shape: "[ str ( i32 ) ]",
		needs: clusterAccessRule(access.Describe),
		serve: syncHandler((*Handler).describeLogDirs),
		reads: true,
	},
	{
		API:   wire.API{Key: 36, Name: "SaslAuthenticate", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 2},
		shape: "bytes",
		needs: noRightsNeeded,
		serve: syncHandler((*Handler).saslAuthenticate),
	},
	{
		API:   wire.API{Key: 37, Name: "CreatePartitions", Min: 0, Max: 3, AdvertisedMin: 0, Flexible: 2},
		shape: "[ str i32 [ ( i32 ) ] ] i32 i8",
		needs: perItemAccessRule("Alter on each topic"),
		serve: syncHandler((*Handler).createPartitions),
	},
	{
		API:   wire.API{Key: 42, Name: "DeleteGroups", Min: 0, Max: 3, AdvertisedMin: 0, Flexible: 2},
		shape: "( str )",
		needs: perItemAccessRule("Delete on each group"),
		serve: syncHandler((*Handler).deleteGroups),
	},
	{
		API:   wire.API{Key: 43, Name: "ElectLeaders", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 2},
		shape: "i8@1- [ str ( i32 ) ] i32",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).electLeaders),
	},
	{
		API:   wire.API{Key: 44, Name: "IncrementalAlterConfigs", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 1},
		shape: "[ i8 str [ str i8 str? ] ] i8",
		needs: perItemAccessRule("AlterConfigs on each topic or group, or on the cluster for a broker"),
		serve: syncHandler((*Handler).incrementalAlterConfigs),
	},
	{
		API:   wire.API{Key: 45, Name: "AlterPartitionReassignments", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "i32 i8@1- [ str [ i32 ( i32 ) ] ]",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).alterReassignments),
	},
	{
		API:   wire.API{Key: 46, Name: "ListPartitionReassignments", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "i32 [ str ( i32 ) ]",
		needs: clusterAccessRule(access.Describe),
		serve: syncHandler((*Handler).listReassignments),
		reads: true,
	},
	{
		API:   wire.API{Key: 47, Name: "OffsetDelete", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 1},
		shape: "str [ str [ i32 ] ]",
		needs: deleteGroup.and(perItemAccessRule("Read on each topic")),
		serve: syncHandler((*Handler).offsetDelete),
	},
	{
		API:   wire.API{Key: 48, Name: "DescribeClientQuotas", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 1},
		shape: "[ str i8 str? ] i8",
		needs: clusterAccessRule(access.DescribeConfigs),
		serve: syncHandler((*Handler).describeClientQuotas),
		reads: true,
	},
	{
		API:   wire.API{Key: 49, Name: "AlterClientQuotas", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 1},
		shape: "[ [ str str? ] [ str i64 i8 ] ] i8",
		needs: clusterAccessRule(access.AlterConfigs),
		serve: syncHandler((*Handler).alterClientQuotas),
	},
	{
		API:   wire.API{Key: 50, Name: "DescribeUserScramCredentials", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str ]",
		needs: clusterAccessRule(access.Describe),
		serve: syncHandler((*Handler).describeCredentials),
		reads: true,
	},
	{
		API:   wire.API{Key: 51, Name: "AlterUserScramCredentials", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str i8 ] [ str i8 i32 bytes bytes ]",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).alterCredentials),
	},
	{
		API:   wire.API{Key: 55, Name: "DescribeQuorum", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str [ i32 ] ]",
		needs: clusterAccessRule(access.Describe),
		serve: syncHandler((*Handler).describeQuorum),
		reads: true,
	},
	{
		API:   wire.API{Key: 57, Name: "UpdateFeatures", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 0},
		shape: "i32 [ str i16 i8 ] i8@1-",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).updateFeatures),
	},
	{
		API:   wire.API{Key: 60, Name: "DescribeCluster", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 0},
		shape: "i8 i8@1- i8@2-",
		needs: perItemAccessRule("nothing; for a status request, Describe on the cluster"),
		serve: syncHandler((*Handler).describeCluster),
		reads: true,
	},
	{
		API:   wire.API{Key: 61, Name: "DescribeProducers", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str ( i32 ) ]",
		needs: perItemAccessRule("Read on each topic"),
		serve: syncHandler((*Handler).describeProducers),
		reads: true,
	},
	{
		API:   wire.API{Key: 64, Name: "UnregisterBroker", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "i32",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).unregisterBroker),
	},
	{
		API:   wire.API{Key: 65, Name: "DescribeTransactions", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "( str )",
		needs: perItemAccessRule("Describe on each transactional id and listed topic"),
		serve: syncHandler((*Handler).describeTransactions),
		reads: true,
	},
	{
		API:   wire.API{Key: 66, Name: "ListTransactions", Min: 0, Max: 2, AdvertisedMin: 0, Flexible: 0},
		shape: "( str ) ( i64 ) i64@1- str?@2-",
		needs: perItemAccessRule("Describe on each listed transactional id"),
		serve: syncHandler((*Handler).listTransactions),
		reads: true,
	},
	{
		API:   wire.API{Key: 68, Name: "ConsumerGroupHeartbeat", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "str str i32 str? str? i32 ( str ) str?@1- str? [ uuid ( i32 ) ]",
		needs: readGroupAccessRule.and(perItemAccessRule("Describe on each topic")),
		serve: syncHandler((*Handler).consumerGroupHeartbeat),
	},
	{
		API:   wire.API{Key: 69, Name: "ConsumerGroupDescribe", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "( str ) i8",
		needs: perItemAccessRule("Describe on each group and its assigned topics"),
		serve: syncHandler((*Handler).consumerGroupDescribe),
		reads: true,
	},
	{
		API:   wire.API{Key: 74, Name: "ListConfigResources", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "( i8 )@1-",
		needs: clusterAccessRule(access.DescribeConfigs),
		serve: syncHandler((*Handler).listConfigResources),
		reads: true,
	},
	{
		API:   wire.API{Key: 75, Name: "DescribeTopicPartitions", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str ] i32 { str i32 }",
		needs: perItemAccessRule("Describe on each topic"),
		serve: syncHandler((*Handler).describeTopicPartitions),
		reads: true,
	},
	{
		API:   wire.API{Key: 76, Name: "ShareGroupHeartbeat", Min: 1, Max: 1, AdvertisedMin: 1, Flexible: 0},
		shape: "str str i32 str? ( str )",
		needs: readGroupAccessRule.and(perItemAccessRule("Describe on each topic")),
		serve: syncHandler((*Handler).shareGroupHeartbeat),
	},
	{
		API:   wire.API{Key: 77, Name: "ShareGroupDescribe", Min: 1, Max: 1, AdvertisedMin: 1, Flexible: 0},
		shape: "( str ) i8",
		needs: perItemAccessRule("Describe on each group and its assigned topics"),
		serve: syncHandler((*Handler).shareGroupDescribe),
		reads: true,
	},
	{
		API:   wire.API{Key: 78, Name: "ShareFetch", Min: 1, Max: 2, AdvertisedMin: 1, Flexible: 0},
		shape: "str? str? i32 i32 i32 i32 i32 i32 i8@2- i8@2- [ uuid [ i32 [ i64 i64 ( i8 ) ] ] ] [ uuid ( i32 ) ]",
		needs: perItemAccessRule("Read on the group and each topic"),
		serve: (*Handler).shareFetch,
	},
	{
		API:   wire.API{Key: 79, Name: "ShareAcknowledge", Min: 1, Max: 2, AdvertisedMin: 1, Flexible: 0},
		shape: "str? str? i32 i8@2- [ uuid [ i32 [ i64 i64 ( i8 ) ] ] ]",
		needs: perItemAccessRule("Read on the group and each topic"),
		serve: (*Handler).shareAcknowledge,
	},
	{
		API:   wire.API{Key: 80, Name: "AddRaftVoter", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "str? i32 i32 uuid [ str str i16 ] i8@1-",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).addRaftVoter),
	},
	{
		API:   wire.API{Key: 81, Name: "RemoveRaftVoter", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "str? i32 uuid",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).removeRaftVoter),
	},
	{
		API: wire.API{Key: 88, Name: "StreamsGroupHeartbeat", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "str str i32 i32 str? str? i32 " +
			"{ i32 [ str ( str ) ( str ) [ str i32 i16 [ str str ] ] ( str ) [ str i32 i16 [ str str ] ] [ ( i16 ) ( i16 ) ( i16 ) ] ] } " +
			"[ str ( i32 ) ] [ str ( i32 ) ] [ str ( i32 ) ] str? { str i16 } [ str str ] [ str i32 i64 ] [ str i32 i64 ] i8",
		needs: readGroupAccessRule.and(perItemAccessRule(
			"Describe on each topic; to create internal topics, Create on the cluster or on each")),
		serve: syncHandler((*Handler).streamsGroupHeartbeat),
	},
	{
		API:   wire.API{Key: 89, Name: "StreamsGroupDescribe", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "( str ) i8 i8@1-",
		needs: perItemAccessRule("Describe on each group and its topics"),
		serve: syncHandler((*Handler).streamsGroupDescribe),
		reads: true,
	},
	{
		API:   wire.API{Key: 90, Name: "DescribeShareGroupOffsets", Min: 0, Max: 1, AdvertisedMin: 0, Flexible: 0},
		shape: "[ str [ str ( i32 ) ] ]",
		needs: perItemAccessRule("Describe on each group and topic"),
		serve: syncHandler((*Handler).describeShareGroupOffsets),
		reads: true,
	},
	{
		API:   wire.API{Key: 91, Name: "AlterShareGroupOffsets", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "str [ str [ i32 i64 ] ]",
		needs: readGroupAccessRule.and(perItemAccessRule("Read on each topic")),
		serve: syncHandler((*Handler).alterShareGroupOffsets),
	},
	{
		API:   wire.API{Key: 92, Name: "DeleteShareGroupOffsets", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "str [ str ]",
		needs: deleteGroup.and(perItemAccessRule("Read on each topic")),
		serve: syncHandler((*Handler).deleteShareGroupOffsets),
	},
	{
		API:   wire.API{Key: 94, Name: "UnregisterController", Min: 0, Max: 0, AdvertisedMin: 0, Flexible: 0},
		shape: "i32",
		needs: clusterAccessRule(access.Alter),
		serve: syncHandler((*Handler).unregisterController),
	},
}

// Supported returns the APIs that are served, ordered by key.
func Supported() (apis []wire.API) {
	for _, r := range apisByKey {
		if r != nil {
			apis = append(apis, r.API)
		}
	}
	return apis
}

// Lookup returns an API that is served. The caller may not change it.
func Lookup(key int16) (*wire.API, bool) {
	if key < 0 || int(key) >= len(apisByKey) || apisByKey[key] == nil {
		return nil, false
	}
	return &apisByKey[key].API, true
}

// OnlyReads reports whether a request of a served API does nothing but make a response. It may then be
// cancelled or skipped once its client has left. Metadata does not count, since it can create topics.
func OnlyReads(q *wire.Request) bool { return apisByKey[q.Key].reads && !mayCarrySchemaRequest(q) }

// Serve handles a request. It writes a response to out, returns a deferred one, or does
// neither if none is expected. An error closes the connection.
func (h *Handler) Serve(ctx context.Context, c *Conn, q *wire.Request, out *wire.Out) (DeferredResponse, error) {
	api, ok := Lookup(q.Key)
	switch {
	case !ok:
		return nil, fmt.Errorf("%w: %s", wire.ErrUnsupported, q.APIText())
	case q.Key == wire.KeyAPIVersions && (q.Version < api.Min || q.Version > api.Max):
		h.refuseVersion(api, q, out)
		return nil, nil
	case q.Version < api.Min && !h.cfg.Broker.LegacyClients:
		return nil, wire.OldVersionError{API: api, Version: q.Version}
	}
	if err := api.CheckShape(q); err != nil {
		return nil, err
	}
	arrived := call{Conn: c, Request: *q, from: h.clientZone(c, q.ClientID)}
	if h.cfg.Authorizer != nil {
		if admitted, err := h.authorizeRequest(arrived, apisByKey[q.Key].needs, out); !admitted {
			return nil, err
		}
	}
	return apisByKey[q.Key].serve(h, ctx, arrived, out)
}

// requestPointer is a pointer to a request type of kmsg.
type requestPointer[T any] interface {
	*T
	kmsg.Request
	Default()
}

// syncHandler returns a handler that decodes the request, calls fn and encodes its response at once.
func syncHandler[T any, Q requestPointer[T], R kmsg.Response](
	fn func(*Handler, context.Context, call, Q) R,
) handlerFunc {
	return func(h *Handler, ctx context.Context, c call, out *wire.Out) (DeferredResponse, error) {
		req := Q(new(T))
		req.Default()
		if err := h.decode(&c.Request, req, false); err != nil {
			return nil, err
		}
		resp := fn(h, ctx, c, req)
		h.auditChange(c, req, resp)
		h.recordErrors(&c, req, resp)
		c.throttle(resp)
		respond(out, &c.Request, resp)
		return nil, nil
	}
}
