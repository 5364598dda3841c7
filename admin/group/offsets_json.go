package group

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

const (
	jsonExample = `{"topic":"orders","partition":0,"offset":42}`
	// jsonRemedy is for JSON of any other shape. Its example is the most common one, a map of maps.
	jsonRemedy = "jq converts other shapes; for " + `{"orders":{"0":42}}` + ", use " +
		"`jq -c 'to_entries[] | {topic: .key} + (.value | to_entries[] | {partition: .key, offset: .value})'`"
)

// parseJSONOffsets reads a sequence of JSON values.
func parseJSONOffsets(text string) ([]offsetsFileEntry, error) {
	var found jsonOffsets
	in := json.NewDecoder(strings.NewReader(text))
	in.UseNumber() // a float would round large offsets
	for {
		rest := strings.TrimLeftFunc(text[in.InputOffset():], unicode.IsSpace)
		if rest == "" {
			return found, nil
		}
		var value any
		if err := in.Decode(&value); err != nil {
			at := len(text) - len(rest)
			// Parsing the rest again gives the position of a syntax error from the start of this value.
			if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(rest), new(any))); ok &&
				errors.As(err, new(*json.SyntaxError)) {
				at += max(int(syntax.Offset)-1, 0)
			}
			return nil, fmt.Errorf("line %d: not a JSON object such as %s: %w",
				1+strings.Count(text[:at], "\n"), jsonExample, err)
		}
		if err := found.add(value, "", ""); err != nil {
			return nil, fmt.Errorf("entry %d: %w, as in %s; %s", len(found)+1, err, jsonExample, jsonRemedy)
		}
	}
}

// jsonOffsets collects the offsets of a JSON file.
type jsonOffsets []offsetsFileEntry

// add takes one offset, or a list of them. Lists may be nested, and an offset inherits the group and the topic of the
// objects around it.
func (j *jsonOffsets) add(value any, group, topic string) error {
	if list, isList := value.([]any); isList {
		for _, element := range list {
			if err := j.add(element, group, topic); err != nil {
				return err
			}
		}
		return nil
	}
	object := jsonObjectOf(value)
	group = cmp.Or(object.text(groupNames...), group)
	topic = cmp.Or(object.text(topicNames...), topic)
	for _, name := range []string{"partitions", "offsets", "topics"} {
		if list, isList := object[name].([]any); isList {
			if name == "partitions" { // kafkactl calls the topic "name"
				topic = cmp.Or(topic, object.text("name"))
			}
			return j.add(list, group, topic)
		}
	}
	offset := object.text(offsetNames...)
	if object.listsCommit() && (offset == "" || isNoCommit(offset)) {
		return nil
	}
	entry, err := parseOffsetsFileEntry(group, topic, object.text(partitionNames...), offset)
	if err != nil {
		return err
	}
	entry.place = fmt.Sprint("entry ", len(*j)+1)
	*j = append(*j, entry)
	return nil
}

// jsonObject has the names of its fields in lower case and without separators.
type jsonObject map[string]any

var withoutSeparators = strings.NewReplacer("_", "", "-", "")

// jsonObjectOf returns an empty object for a value of another type.
func jsonObjectOf(value any) jsonObject {
	fields, _ := value.(map[string]any)
	object := jsonObject{}
	for name, field := range fields {
		object[withoutSeparators.Replace(strings.ToLower(name))] = field
	}
	return object
}

// text returns the first of these fields that is not null, or "".
func (j jsonObject) text(names ...string) string {
	for _, name := range names {
		if inner := jsonObjectOf(j[name]); inner["name"] != nil { // kafkactl's group
			return inner.text("name")
		}
		if j[name] != nil {
			return fmt.Sprint(j[name])
		}
	}
	return ""
}

// listsCommit reports whether the object describes a group's commit, which a partition may lack. Elsewhere a missing
// offset is a mistake, and -1 may mean the log's end. kafkajs says only "offset", but adds the commit's metadata.
func (j jsonObject) listsCommit() bool {
	has := func(name string) bool {
		_, found := j[name]
		return found
	}
	return slices.ContainsFunc(committedNames, has) || (has("offset") && has("metadata"))
}
