package columns

import (
	"encoding/json"
	"math/big"
	"net/url"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The names of Connect's decimal, and of Debezium's for a column without a scale.
const connectDecimalName, variableDecimalName = "org.apache.kafka.connect.data.Decimal",
	"io.debezium.data.VariableScaleDecimal"

// WithConnectDecimals returns a shape of Protobuf or JSON Schema in which the decimals of Confluent's converters are
// decimals. It returns any other shape as it is.
func (s *Shape) WithConnectDecimals() *Shape {
	switch {
	case s.message != nil:
		return newProtoTypes(true).shape(s.message)
	case s.jsonSchema != nil:
		return jsonShape(s.jsonSchema, true)
	}
	return s
}

// jsonDecimal returns nil unless s is a decimal. The converter gives it a title, and the parameters in a keyword of its
// own, which the compiled schema lacks.
func (j *jsonTypeBuilder) jsonDecimal(s *jsonschema.Schema) *node {
	if !j.connectDecimals {
		return nil
	}
	switch s.Title {
	case variableDecimalName:
		parts := []*connectSchema{{Field: "scale", Type: "int32"}, {Field: "value", Type: "bytes"}}
		return (&connectSchema{Type: "struct", Name: s.Title, Fields: parts}).node(&j.budget)
	case connectDecimalName:
		members, _ := j.textOf(s)["connect.parameters"].(map[string]any)
		scale, _ := members["scale"].(string)
		precision, _ := members[connectPrecisionParameter].(string)
		if scale != "" {
			return connectDecimal(map[string]string{"scale": scale, connectPrecisionParameter: precision})
		}
	}
	return nil
}

// textOf returns a subschema as its document has it, or nil if it is in a referenced document.
func (j *jsonTypeBuilder) textOf(s *jsonschema.Schema) map[string]any {
	pointer, inRoot := strings.CutPrefix(s.Location, j.source.JSON().Location)
	if !inRoot {
		return nil
	}
	if j.document == nil {
		_ = json.Unmarshal([]byte(j.source.Text()), &j.document) // a number beyond float64 is skipped
	}
	at := j.document
	for _, token := range strings.Split(pointer, "/")[1:] {
		token, _ = url.PathUnescape(token)
		switch parent := at.(type) {
		case map[string]any:
			at = parent[strings.NewReplacer("~1", "/", "~0", "~").Replace(token)]
		case []any:
			if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(parent) {
				at = parent[i]
			}
		}
	}
	members, _ := at.(map[string]any)
	return members
}

// protoDecimal returns nil unless f is a decimal. message is the type of its message. Each value has its own scale, and
// the field's option has the column's.
func protoDecimal(f protoreflect.FieldDescriptor, message *node) *node {
	const unscaledField, scaleField = 0, 2
	if f.Message().Name() == "VariableScaleDecimal" { // the converter declares it inside the row's message
		return connectType(variableDecimalName, message)
	}
	if f.Message().FullName() != "confluent.type.Decimal" || len(message.fields) != 3 ||
		message.fields[unscaledField].kind != kindBinary || message.fields[scaleField].kind != kindInt {
		return nil
	}
	parameters := confluentParameters(f)
	scale, err := strconv.Atoi(parameters["scale"])
	if err != nil {
		return derivedType(kindString, message, func(v value) (value, error) {
			return decimalText(v.children[unscaledField].bytes, v.children[scaleField].n)
		})
	}
	return decimalType(parameters["precision"], scale, message, func(v value) (*big.Rat, error) {
		return scaled(v.children[unscaledField].bytes, v.children[scaleField].n)
	})
}

// confluentParameters returns the params of a field's option confluent.field_meta. It reads the option's bytes, because
// a schema can bring its own declaration of it.
func confluentParameters(f protoreflect.FieldDescriptor) map[string]string {
	const metaOption, paramsField, keyField, valueField = 1088, 2, 1, 2
	parameters := map[string]string{}
	options, _ := proto.MarshalOptions{AllowPartial: true}.Marshal(f.Options()) // without options, there are no params
	for _, meta := range bytesFields(options, metaOption) {
		for _, entry := range bytesFields(meta, paramsField) {
			keys, values := bytesFields(entry, keyField), bytesFields(entry, valueField)
			if len(keys) == 1 && len(values) == 1 {
				parameters[string(keys[0])] = string(values[0])
			}
		}
	}
	return parameters
}

// bytesFields returns the contents of a message's length-delimited fields with a number, up to any damage.
func bytesFields(message []byte, wanted protowire.Number) (contents [][]byte) {
	for {
		number, wireType, length := protowire.ConsumeField(message)
		if length < 0 {
			return contents
		}
		if number == wanted && wireType == protowire.BytesType {
			_, _, tagLength := protowire.ConsumeTag(message)
			content, _ := protowire.ConsumeBytes(message[tagLength:])
			contents = append(contents, content)
		}
		message = message[length:]
	}
}
