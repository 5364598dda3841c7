package kit

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// JSONFields decodes the JSON objects in an output, and returns the value of every field with the given name, at any
// depth. A string is returned as it is, and any other value as compact JSON with sorted keys. It skips the lines that
// begin no valid object, such as warnings.
func JSONFields(output, name string) (values []string) {
	for output != "" {
		decoder := json.NewDecoder(strings.NewReader(output))
		decoder.UseNumber()
		var object map[string]any
		if decoder.Decode(&object) != nil {
			_, output, _ = strings.Cut(output, "\n")
			continue
		}
		values = appendFields(values, object, name)
		output = output[decoder.InputOffset():]
	}
	return values
}

func appendFields(values []string, node any, name string) []string {
	switch node := node.(type) {
	case []any:
		for _, element := range node {
			values = appendFields(values, element, name)
		}
	case map[string]any:
		if value, found := node[name]; found {
			values = append(values, fieldText(value))
		}
		for _, key := range slices.Sorted(maps.Keys(node)) {
			values = appendFields(values, node[key], name)
		}
	}
	return values
}

func fieldText(value any) string {
	if text, ok := value.(string); ok {
		return text
	}
	encoded, _ := json.Marshal(value) // cannot fail: it was decoded from JSON
	return string(encoded)
}

// HasJSONField reports whether JSONFields finds the value.
func HasJSONField(output, name, value string) bool {
	return slices.Contains(JSONFields(output, name), value)
}
