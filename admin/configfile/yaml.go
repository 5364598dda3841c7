package configfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"strandline/metadata/config"
)

// yamlMappingsMax bounds the mappings visited in a document, because aliases can form a cycle.
const yamlMappingsMax = 2000

// parseYAML reads every document of a YAML file, in order. Nested keys are joined
// with dots and lists with commas.
func parseYAML(text string) ([]setting, error) {
	var settings []setting
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var root yaml.Node
		if err := decoder.Decode(&root); errors.Is(err, io.EOF) {
			return settings, nil
		} else if err != nil {
			return nil, err
		}
		found, err := new(yamlDocument).flattenValue("", root.Content[0])
		if err != nil {
			return nil, err
		}
		settings = append(settings, found...)
	}
}

type yamlDocument struct{ mappings int }

// flattenValue returns the settings at or below a key. The root has the key "".
func (d *yamlDocument) flattenValue(key string, n *yaml.Node) ([]setting, error) {
	line := n.Line
	n = resolveYAMLAlias(n)
	switch {
	case n.Kind == yaml.MappingNode:
		return d.flattenMapping(key, n)
	case n.ShortTag() == "!!null":
		return nil, nil
	case key == "":
		return nil, fmt.Errorf(
			"line %d: want `key: value`; a file of key=value lines needs a name that ends in .properties", line)
	}
	var parts []string
	for _, item := range yamlListItems(n) {
		item = resolveYAMLAlias(item)
		if item.Kind != yaml.ScalarNode || !strings.HasPrefix(item.ShortTag(), "!!") {
			return nil, fmt.Errorf("line %d: %s must be a plain value or a list of plain values; put it in quotes",
				item.Line, key)
		}
		parts = append(parts, scalarText(key, item))
	}
	return []setting{{key: key, value: strings.Join(parts, ","), line: line}}, nil
}

func (d *yamlDocument) flattenMapping(key string, n *yaml.Node) ([]setting, error) {
	if d.mappings++; d.mappings > yamlMappingsMax {
		return nil, fmt.Errorf("line %d: too many nested mappings; check for an alias that refers to itself", n.Line)
	}
	var own []setting
	var merges []*yaml.Node
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].ShortTag() == "!!merge" {
			merges = append(merges, yamlListItems(pair[1])...)
			continue
		}
		inner := strings.TrimPrefix(key+"."+strings.ToLower(pair[0].Value), ".")
		if v := resolveYAMLAlias(pair[1]); v.ShortTag() == "!!null" || (v.Kind == yaml.MappingNode && len(v.Content) == 0) {
			own = append(own, setting{key: inner, line: pair[0].Line, null: true})
			continue
		}
		found, err := d.flattenValue(inner, pair[1])
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			if s.null {
				continue
			}
			if first, twice := lines[s.key]; twice {
				return nil, fmt.Errorf("%s is set in line %d and again in line %d: remove one of them", s.key, first, s.line)
			}
			lines[s.key] = s.line
		}
		own = append(own, found...)
	}
	for _, merge := range merges { // "<<" supplies only the keys that are still missing
		found, err := d.flattenValue(key, merge)
		if err != nil {
			return nil, err
		}
		for _, s := range found {
			switch _, set := lines[s.key]; {
			case set:
			case s.null:
				own = append(own, s)
			default:
				own, lines[s.key] = append(own, s), s.line
			}
		}
	}
	return own, nil
}

func resolveYAMLAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// yamlListItems returns the elements of a list, or any other node as a list of one.
func yamlListItems(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// scalarText returns a scalar as it was typed, so that an access key such as
// 0012345 stays intact. YAML's other spellings apply only if the key is a boolean
// (yes, off) or an integer (1_000, 0x10, 1e3). Leading zeros never mean octal.
func scalarText(key string, n *yaml.Node) string {
	k, _ := config.BrokerKey(key)
	if k.Type == config.Bool {
		var b bool
		if n.Decode(&b) == nil {
			return strconv.FormatBool(b)
		}
	}
	if k.Type == config.Int || k.Type == config.Long || k.Type == config.Short {
		digits := strings.ReplaceAll(n.Value, "_", "")
		if _, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return digits
		}
		var i int64
		var f float64
		if n.Decode(&i) == nil && n.Decode(&f) == nil && float64(i) == f {
			return strconv.FormatInt(i, 10)
		}
	}
	return n.Value
}
