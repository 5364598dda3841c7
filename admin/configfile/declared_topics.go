package configfile

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// TopicsVariable declares topics for `server --dev`, as it does for the image wurstmeister/kafka.
	TopicsVariable = "KAFKA_CREATE_TOPICS"
	// separatorVariable has the characters that separate the entries in place of a comma.
	separatorVariable = TopicsVariable + "_SEPARATOR"
)

// DeclaredTopic is an entry of TopicsVariable. The controller judges its values.
type DeclaredTopic struct {
	Name       string
	Partitions int32
	Configs    map[string]string
}

// DeclaredTopics returns the well-formed entries of TopicsVariable, or none without --dev. Parse warns of the others.
func (s Sources) DeclaredTopics() []DeclaredTopic {
	if s.Dev == nil {
		return nil
	}
	topics, _ := parseDeclaredTopics(s.Environ)
	return topics
}

func (m *mergedConfig) warnOfMalformedTopics(environ []string) {
	_, problems := parseDeclaredTopics(environ)
	for _, problem := range problems {
		m.warn(TopicsVariable, "%s: %s", TopicsVariable, problem)
	}
}

func parseDeclaredTopics(environ []string) (topics []DeclaredTopic, problems []string) {
	separators := cmp.Or(valueOfVariable(environ, separatorVariable), ",") + "\n"
	for _, entry := range splitEntries(valueOfVariable(environ, TopicsVariable), separators) {
		if topic, ok := parseDeclaredTopic(entry); ok {
			topics = append(topics, topic)
		} else {
			problems = append(problems, fmt.Sprintf("%q is skipped; want name:partitions:replicas[:policy]", entry))
		}
	}
	return topics, problems
}

// splitEntries keeps the policy compact,delete in one entry, even if commas separate the entries.
func splitEntries(list, separators string) (entries []string) {
	for part := range strings.FieldsFuncSeq(list, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		part = strings.Trim(part, " \t\r\"'") // Compose's list form passes quotes on
		last := len(entries) - 1
		switch {
		case (part == "compact" || part == "delete") && last >= 0 && strings.Count(entries[last], ":") == 3:
			entries[last] += "," + part
		case part != "":
			entries = append(entries, part)
		}
	}
	return entries
}

func parseDeclaredTopic(entry string) (_ DeclaredTopic, ok bool) {
	fields := strings.Split(entry, ":")
	if len(fields) != 3 && len(fields) != 4 {
		return DeclaredTopic{}, false
	}
	partitions, partitionsOK := parseCount(fields[1])
	_, replicasOK := parseCount(fields[2])
	topic := DeclaredTopic{Name: fields[0], Partitions: partitions}
	if len(fields) == 4 && fields[3] != "" {
		topic.Configs = map[string]string{"cleanup.policy": fields[3]}
	}
	return topic, partitionsOK && replicasOK
}

func parseCount(text string) (_ int32, ok bool) {
	n, err := strconv.ParseInt(text, 10, 32)
	return int32(n), err == nil && n > 0
}

func valueOfVariable(environ []string, name string) string {
	for _, pair := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}
