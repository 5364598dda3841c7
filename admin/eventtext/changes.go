package eventtext

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/internal/textfile"
)

// changeSentence says who did what.
func changeSentence(e report.Event) string {
	who := output.SafeName(cmp.Or(e.Attrs["principal"], "a client"))
	switch result := e.Attrs["result"]; {
	case result == "NONE", result == "STARTED":
		return who + " " + deed(e)
	case e.Attrs["api"] == "SchemaRegistry" && strings.HasPrefix(result, "4"):
		return fmt.Sprintf("%s asked the schema registry to %s, which refused with %s", who, e.Attrs["item"], result)
	default: // the request timed out, or failed halfway
		failures := strings.Trim(strings.ReplaceAll(","+result, ",NONE", ""), ",")
		return fmt.Sprintf("%s may have %s; the request ended with %s", who, deed(e), failures)
	}
}

// origin says where a request came from. It leaves out the port, which differs between a client's repeats.
func origin(e report.Event) string {
	host, _, _ := net.SplitHostPort(e.Attrs["remote"])
	client := cmp.Or(e.Attrs["via"], e.Attrs["client_id"])
	if client == "" {
		return host
	}
	return quoteUnlessWord(client) + " at " + cmp.Or(host, "an unknown address")
}

// verbs has the requests whose item completes the sentence.
var verbs = map[string]string{
	"CreateAcls":           "added the ACL",
	"DeleteAcls":           "removed the ACL",
	"DeleteGroups":         "deleted",
	"UpdateFeatures":       "set",
	"UnregisterBroker":     "unregistered",
	"UnregisterController": "unregistered",
	"AddRaftVoter":         "added",
	"RemoveRaftVoter":      "removed",
}

// partitionVerbs has those whose item lists partitions.
var partitionVerbs = map[string]string{
	"DeleteRecords":               "deleted the records of",
	"AlterPartitionReassignments": "reassigned",
	"AlterReplicaLogDirs":         "changed the log directory of",
	"WriteTxnMarkers":             "ended a transaction in",
	"ElectLeaders":                "elected a leader for",
}

// deed returns a sentence without its subject. Each verb also fits after "may have".
func deed(e report.Event) string {
	api, item, values := e.Attrs["api"], e.Attrs["item"], e.Attrs["values"]
	topic, group := e.Attrs["topic"], quoteUnlessWord(e.Attrs["group"])
	switch {
	case e.Attrs["action"] != "":
		return actionDeed(e)
	case verbs[api] != "":
		return verbs[api] + " " + item
	case partitionVerbs[api] != "":
		return partitionVerbs[api] + " " + partitionsText(item)
	case e.Attrs["result"] == "STARTED":
		return "caused the automatic creation of topic " + topic
	}
	switch api {
	case "AlterConfigs", "IncrementalAlterConfigs", "AlterClientQuotas":
		return configDeed(e)
	case "CreateTopics", "StreamsGroupHeartbeat":
		return "created topic " + topic + prefixed(" with ", settingsText(values))
	case "DeleteTopics":
		if topic == "" { // it was named by its id
			return "deleted " + item
		}
		return "deleted topic " + topic
	case "CreatePartitions":
		return fmt.Sprintf("raised the partitions of %s to %s", topic, strings.TrimPrefix(values, "partitions="))
	case "OffsetCommit", "TxnOffsetCommit", "AlterShareGroupOffsets":
		return fmt.Sprintf("reset group %s in %s", group, partitionsText(item)) + prefixed(", ", values)
	case "OffsetDelete":
		return fmt.Sprintf("deleted the offsets of group %s in %s", group, partitionsText(item))
	case "DeleteShareGroupOffsets":
		return fmt.Sprintf("deleted the offsets of group %s in %s", group, topic)
	case "AlterUserScramCredentials", "SchemaRegistry":
		for _, words := range itemVerbs {
			if rest, ok := strings.CutPrefix(item, words.asked); ok {
				return words.done + rest
			}
		}
	}
	return fmt.Sprintf("sent %s for %s", api, item) + prefixed(" with ", values)
}

// itemVerbs has the items that begin with a verb of their own.
var itemVerbs = []struct{ asked, done string }{
	{"set a credential", "set a password"},
	{"delete a credential", "deleted a password"},
	{"register", "registered a schema of subject"},
	{"delete subject", "deleted subject"},
	{"delete version", "deleted a schema of subject"},
	{"set config", "set the compatibility of subject"},
	{"clear config", "cleared the compatibility of subject"},
	{"set mode", "set the mode of subject"},
	{"clear mode", "cleared the mode of subject"},
}

var actionDeeds = map[string]string{
	report.LogLevelPath:           "changed the log level",
	report.RebalancePath:          "started a rebalance",
	report.RebalanceByLoadPath:    "started a rebalance by load",
	report.CancelRebalancePath:    "cancelled the rebalance",
	report.DrainPath:              "started a drain",
	report.CancelDrainPath:        "cancelled a drain",
	report.CreateMirrorPath:       "created a mirror",
	report.AlterMirrorPath:        "changed a mirror",
	report.DeleteMirrorPath:       "deleted a mirror",
	report.PromoteMirrorPath:      "started the promotion of a mirror",
	report.FailOverMirrorPath:     "started the failover of a mirror",
	report.ResumeWithoutStorePath: "resumed retention without the store",
	"/topic/erase":                "started an erasure",
	"/tier/flush":                 "started a flush of the tier",
	"/tier/recover":               "started a recovery",
	"/tier/attach":                "started to attach topics",
	"/tier/resume":                "resumed the tier",
}

func actionDeed(e report.Event) string {
	action := e.Attrs["action"]
	_, arguments, _ := strings.Cut(strings.TrimSuffix(e.Attrs["item"], `, execute "true"`), ", ")
	return cmp.Or(actionDeeds[action], "started the action "+action) +
		prefixed(": ", arguments) + prefixed(", with ", e.Attrs["values"])
}

// shownPartitions is how many partitions a sentence names. The event's attributes have more.
const shownPartitions = 3

var partitionWords = strings.NewReplacer(
	", election type 0", " (preferred)",
	", election type 1", " (unclean)",
	", move cancelled", " back to its old replicas",
	", producer", " for producer",
)

// partitionsText shortens an item such as "partition t-0 below offset 5; partition t-1 below offset 7; and 9 more".
func partitionsText(item string) string {
	parts := strings.Split(item, "; ")
	more, isShortened := textfile.ParseAndMore(parts[len(parts)-1])
	if isShortened {
		parts = parts[:len(parts)-1]
	}
	if len(parts) > shownPartitions {
		more += len(parts) - shownPartitions
		parts = parts[:shownPartitions]
	}
	for i, part := range parts {
		if before, ids, found := strings.Cut(part, "["); found {
			part = before + strings.ReplaceAll(strings.TrimSuffix(ids, "]"), " ", ",")
		}
		parts[i] = partitionWords.Replace(strings.TrimPrefix(part, "partition "))
	}
	if more > 0 {
		parts = append(parts, output.Pluralize(int64(more), "more partition"))
	}
	return listText(parts)
}

// listText joins parts as in "a, b and c".
func listText(parts []string) string {
	if len(parts) < 2 {
		return strings.Join(parts, "")
	}
	return strings.Join(parts[:len(parts)-1], ", ") + " and " + parts[len(parts)-1]
}

// prefixed returns prefix and text, or "" without a text.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
