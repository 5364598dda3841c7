package api

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
)

// resourceNameOf returns the name of the resource to authorize: the cluster name, or the request's group id or
// transactional id. It finds the ids by reflection, since kmsg names these fields consistently.
func resourceNameOf(req kmsg.Request, resource access.ResourceType) (string, bool) {
	field := "Group"
	switch resource {
	case access.Cluster:
		return access.ClusterName, true
	case access.TransactionalID:
		field = "TransactionalID"
	}
	name := reflect.ValueOf(req).Elem().FieldByName(field)
	if !name.IsValid() && resource == access.Group {
		name = reflect.ValueOf(req).Elem().FieldByName("GroupID") // the field's name in the share group APIs
	}
	return name.String(), name.Kind() == reflect.String
}

// deniedResponse builds the response to a request that fails authorization as a whole. Like Kafka, it sets the code at
// the top level, on each item, or both. It returns nil if the response has no field for the code.
func deniedResponse(req kmsg.Request, code int16) kmsg.Response {
	resp, text := req.ResponseKind(), deniedOutcome(code).text
	top := reflect.ValueOf(resp).Elem()
	if field := top.FieldByName("ErrorMessage"); field.IsValid() {
		field.Set(reflect.ValueOf(text))
	}
	field := top.FieldByName("ErrorCode")
	if field.IsValid() {
		field.SetInt(int64(code))
	}
	if !denyItems(req, resp, code, text) && !field.IsValid() {
		return nil
	}
	switch resp := resp.(type) {
	case *kmsg.JoinGroupResponse:
		resp.Generation, resp.Protocol = -1, protocolName(req.GetVersion(), "")
	case *kmsg.SyncGroupResponse:
		resp.MemberAssignment = []byte{}
	}
	return resp
}

// mapSlice returns the results of applying fn to each item.
func mapSlice[A, B any](items []A, fn func(A) B) []B {
	out := make([]B, len(items))
	for i, item := range items {
		out[i] = fn(item)
	}
	return out
}

// denyItems sets the error on each item of a response. It returns false if the API has no per-item denial.
func denyItems(req kmsg.Request, resp kmsg.Response, code int16, text *string) bool {
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		resp.(*kmsg.OffsetCommitResponse).Topics = mapSlice(req.Topics,
			func(t kmsg.OffsetCommitRequestTopic) kmsg.OffsetCommitResponseTopic {
				return kmsg.OffsetCommitResponseTopic{
					Topic:   t.Topic,
					TopicID: t.TopicID,
					Partitions: mapSlice(t.Partitions,
						func(p kmsg.OffsetCommitRequestTopicPartition) kmsg.OffsetCommitResponseTopicPartition {
							return kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
						}),
				}
			})
	case *kmsg.TxnOffsetCommitRequest:
		resp.(*kmsg.TxnOffsetCommitResponse).Topics = mapSlice(req.Topics,
			func(t kmsg.TxnOffsetCommitRequestTopic) kmsg.TxnOffsetCommitResponseTopic {
				return kmsg.TxnOffsetCommitResponseTopic{
					Topic:   t.Topic,
					TopicID: t.TopicID,
					Partitions: mapSlice(t.Partitions,
						func(p kmsg.TxnOffsetCommitRequestTopicPartition) kmsg.TxnOffsetCommitResponseTopicPartition {
							return kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
						}),
				}
			})
	case *kmsg.ElectLeadersRequest:
		resp.(*kmsg.ElectLeadersResponse).Topics = mapSlice(req.Topics,
			func(t kmsg.ElectLeadersRequestTopic) kmsg.ElectLeadersResponseTopic {
				return kmsg.ElectLeadersResponseTopic{
					Topic: t.Topic,
					Partitions: mapSlice(t.Partitions, func(p int32) kmsg.ElectLeadersResponseTopicPartition {
						return kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: code, ErrorMessage: text}
					}),
				}
			})
	case *kmsg.AlterPartitionAssignmentsRequest:
		resp.(*kmsg.AlterPartitionAssignmentsResponse).Topics = mapSlice(req.Topics,
			func(t kmsg.AlterPartitionAssignmentsRequestTopic) kmsg.AlterPartitionAssignmentsResponseTopic {
				return kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic, Partitions: mapSlice(t.Partitions,
					func(
						p kmsg.AlterPartitionAssignmentsRequestTopicPartition,
					) kmsg.AlterPartitionAssignmentsResponseTopicPartition {
						return kmsg.AlterPartitionAssignmentsResponseTopicPartition{
							Partition:    p.Partition,
							ErrorCode:    code,
							ErrorMessage: text,
						}
					})}
			})
	case *kmsg.AlterReplicaLogDirsRequest:
		resp := resp.(*kmsg.AlterReplicaLogDirsResponse)
		for _, d := range req.Dirs {
			for _, t := range d.Topics {
				resp.Topics = append(resp.Topics, kmsg.AlterReplicaLogDirsResponseTopic{
					Topic: t.Topic,
					Partitions: mapSlice(t.Partitions,
						func(p int32) kmsg.AlterReplicaLogDirsResponseTopicPartition {
							return kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: code}
						}),
				})
			}
		}
	default:
		return denyAccessItems(req, resp, code, text)
	}
	return true
}

// denyAccessItems is denyItems for the APIs of ACLs, users and quotas.
func denyAccessItems(req kmsg.Request, resp kmsg.Response, code int16, text *string) bool {
	switch req := req.(type) {
	case *kmsg.CreateACLsRequest:
		resp.(*kmsg.CreateACLsResponse).Results = mapSlice(req.Creations,
			func(kmsg.CreateACLsRequestCreation) kmsg.CreateACLsResponseResult {
				return kmsg.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: text}
			})
	case *kmsg.DeleteACLsRequest:
		resp.(*kmsg.DeleteACLsResponse).Results = mapSlice(req.Filters,
			func(kmsg.DeleteACLsRequestFilter) kmsg.DeleteACLsResponseResult {
				return kmsg.DeleteACLsResponseResult{ErrorCode: code, ErrorMessage: text}
			})
	case *kmsg.AlterClientQuotasRequest:
		resp.(*kmsg.AlterClientQuotasResponse).Entries = mapSlice(req.Entries,
			func(e kmsg.AlterClientQuotasRequestEntry) kmsg.AlterClientQuotasResponseEntry {
				return kmsg.AlterClientQuotasResponseEntry{
					ErrorCode:    code,
					ErrorMessage: text,
					Entity: mapSlice(e.Entity,
						func(part kmsg.AlterClientQuotasRequestEntryEntity) kmsg.AlterClientQuotasResponseEntryEntity {
							return kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name}
						}),
				}
			})
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		resp.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results = mapSlice(req.Users,
			func(kmsg.DescribeUserSCRAMCredentialsRequestUser) kmsg.DescribeUserSCRAMCredentialsResponseResult {
				return kmsg.DescribeUserSCRAMCredentialsResponseResult{ErrorCode: code, ErrorMessage: text}
			})
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results = mapSlice(alteredUsers(req),
			func(user string) kmsg.AlterUserSCRAMCredentialsResponseResult {
				return kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: text}
			})
	default:
		return false
	}
	return true
}

// alteredUsers returns the users of a request, each once and sorted.
func alteredUsers(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []string) {
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	slices.Sort(users)
	return slices.Compact(users)
}
