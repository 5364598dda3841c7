package columns

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"strandline/schema/format"
)

// connectSchema is a schema of Kafka Connect, as its JsonConverter writes it beside a payload.
type connectSchema struct {
	Type, Name, Field   string
	Parameters          map[string]string
	Fields              []*connectSchema
	Items, Keys, Values *connectSchema
}

// connectRowShape returns the shape of the row in the schema of an event. In an envelope, that is the field after.
func connectRowShape(text []byte, flattened bool) *Shape {
	row := new(connectSchema)
	if json.Unmarshal(text, row) != nil || (flattened && row.Type != "struct") {
		return refusingShape(errors.New("the value's schema is not Connect's schema of a struct"))
	}
	if !flattened {
		after := slices.IndexFunc(row.Fields, func(f *connectSchema) bool { return f != nil && f.Field == "after" })
		if after < 0 {
			return refusingShape(errors.New("the value's schema is not Connect's schema of an envelope with the field after"))
		}
		row = row.Fields[after]
	}
	budget := shapeBudget()
	shape := jsonRowShape(row.node(&budget))
	shape.Name = row.Name
	return shape.rejectIfOverBudget(&budget)
}

// node returns the type with which the JSON decoder reads a value of the schema. An unknown type stays JSON text.
func (s *connectSchema) node(budget *format.Budget) *node {
	if s == nil || budget.Spend(1, len(s.Field)) != nil {
		return scalarTypeNode(kindJSON)
	}
	t := scalarTypeNode(kindJSON)
	switch s.Type {
	case "boolean":
		t = scalarTypeNode(kindBool)
	case "string":
		t = scalarTypeNode(kindString)
	case "int64":
		t = scalarTypeNode(kindLong)
	case "int8", "int16", "int32":
		t = derivedType(kindInt, scalarTypeNode(kindLong), narrowToInt)
	case "float":
		t = derivedType(kindFloat, t, parseFloat(32))
	case "double":
		t = derivedType(kindDouble, t, parseFloat(64))
	case "bytes":
		if s.Name == connectDecimalName {
			return connectDecimal(s.Parameters)
		}
		t = derivedType(kindBinary, scalarTypeNode(kindString), decodeBase64)
	case "array":
		t = scalarTypeNode(kindList)
		t.fields = []field{{node: s.Items.node(budget)}}
	case "map":
		if s.Keys != nil && s.Keys.Type == "string" { // other maps are arrays of pairs
			t = scalarTypeNode(kindMap)
			t.fields = []field{{node: scalarTypeNode(kindString)}, {node: s.Values.node(budget)}}
		}
	case "struct":
		t = scalarTypeNode(kindStruct)
		t.index = map[string]int{}
		for _, f := range s.Fields {
			if f == nil {
				continue
			}
			if _, repeated := t.index[f.Field]; !repeated {
				t.index[f.Field] = len(t.fields)
				t.fields = append(t.fields, field{f.Field, f.node(budget)})
			}
		}
	}
	return connectType(s.Name, t)
}

// derivedType returns a type whose values are decoded as the type encoded, and then converted.
func derivedType(k kind, encoded *node, convert func(value) (value, error)) *node {
	t := scalarTypeNode(k)
	t.encoded, t.fromEncoded, t.avro = encoded, convert, encoded.avro
	return t
}

// derive converts the result of decoding t.encoded. A value that does not convert becomes null.
func (d *decoding) derive(t *node, encoded value, err error) (value, error) {
	if err != nil || !encoded.set {
		return value{}, err
	}
	v, err := t.fromEncoded(encoded)
	if err != nil {
		v = value{}
	}
	return d.nullIfOutOfRange(v, err)
}

// connectTimes lists the logical types of Connect and Debezium that count a unit from 1970, or from midnight.
var connectTimes = map[string]struct {
	kind kind
	unit time.Duration
}{
	"org.apache.kafka.connect.data.Date":      {kindDate, 24 * time.Hour},
	"org.apache.kafka.connect.data.Time":      {kindTime, time.Millisecond},
	"org.apache.kafka.connect.data.Timestamp": {kindTimestampTz, time.Millisecond},
	"io.debezium.time.Date":                   {kindDate, 24 * time.Hour},
	"io.debezium.time.Time":                   {kindTime, time.Millisecond},
	"io.debezium.time.MicroTime":              {kindTime, time.Microsecond},
	"io.debezium.time.NanoTime":               {kindTime, time.Nanosecond},
	"io.debezium.time.Timestamp":              {kindTimestamp, time.Millisecond},
	"io.debezium.time.MicroTimestamp":         {kindTimestamp, time.Microsecond},
	"io.debezium.time.NanoTimestamp":          {kindTimestamp, time.Nanosecond},
}

// connectType returns the type for values of type t whose Connect schema has a name. For most names, that is t.
func connectType(name string, t *node) *node {
	counted, isTime := connectTimes[name]
	switch {
	case isTime && (t.kind == kindInt || t.kind == kindLong):
		encoded := t
		if t.encoded != nil {
			encoded = t.encoded
		}
		return derivedType(counted.kind, encoded, func(v value) (value, error) {
			return countedTime(counted.kind, counted.unit, v.n)
		})
	case name == "io.debezium.time.ZonedTimestamp" && t.kind == kindString:
		return derivedType(kindTimestampTz, t, parseZonedTimestamp)
	case name == variableDecimalName && t.kind == kindStruct && len(t.fields) == 2 &&
		t.fields[0].kind == kindInt && t.fields[1].kind == kindBinary:
		derived := derivedType(kindString, t, func(v value) (value, error) {
			return decimalText(v.children[1].bytes, v.children[0].n)
		})
		derived.avro = ""
		return derived
	}
	return t
}

// Debezium writes PostgreSQL's infinity as a time that engines cannot show.
var errTimeOutOfRange = errors.New("the time is outside the years 1 to 9999")

func countedTime(k kind, unit time.Duration, count int64) (value, error) {
	var micros int64
	if factor := unit.Microseconds(); factor == 0 {
		micros = time.Unix(0, count).UnixMicro()
	} else if micros = count * factor; micros/factor != count {
		return value{}, errTimeOutOfRange
	}
	switch {
	case micros < timestampMillisMin*1000 || micros/1000 > timestampMillisMax:
		return value{}, errTimeOutOfRange
	case k == kindDate:
		return intValue(count), nil
	}
	return intValue(micros), nil
}

func parseZonedTimestamp(v value) (value, error) {
	t, err := time.Parse(time.RFC3339Nano, string(v.bytes))
	if err != nil {
		return value{}, fmt.Errorf("%.40q is not a time of the years 1 to 9999", v.bytes)
	}
	return countedTime(kindTimestampTz, time.Microsecond, t.UnixMicro())
}

func narrowToInt(v value) (value, error) {
	if v.n < math.MinInt32 || v.n > math.MaxInt32 {
		return value{}, fmt.Errorf("%d does not fit an int", v.n)
	}
	return intValue(v.n), nil
}

// parseFloat also reads the strings that Connect writes for NaN and the infinities.
func parseFloat(bits int) func(value) (value, error) {
	return func(v value) (value, error) {
		f, err := strconv.ParseFloat(strings.Trim(string(v.bytes), `"`), bits)
		if err != nil {
			return value{}, fmt.Errorf("%.40s is not a number of %d bits", v.bytes, bits)
		}
		return value{set: true, f: f}, nil
	}
}

func decodeBase64(v value) (value, error) {
	decoded, err := base64.StdEncoding.AppendDecode([]byte{}, v.bytes)
	return bytesValue(decoded), err
}

const connectPrecisionParameter = "connect.decimal.precision"

// connectDecimal returns the type of a decimal in JSON.
func connectDecimal(parameters map[string]string) *node {
	scale, _ := strconv.Atoi(parameters["scale"])
	parse := func(v value) (*big.Rat, error) { return parseConnectDecimal(v.bytes, int64(scale)) }
	return decimalType(parameters[connectPrecisionParameter], scale, scalarTypeNode(kindJSON), parse)
}

// decimalType returns the type of a decimal that is decoded as the type encoded. It is text if Iceberg has no decimal
// of that precision and scale.
func decimalType(precisionText string, scale int, encoded *node, parse func(value) (*big.Rat, error)) *node {
	precision, err := strconv.Atoi(precisionText)
	if err != nil {
		precision = decimal128.MaxPrecision
	}
	fits := scale >= 0 && scale <= precision && precision >= 1 && precision <= decimal128.MaxPrecision
	t := derivedType(kindString, encoded, func(v value) (value, error) {
		number, err := parse(v)
		if err != nil {
			return value{}, err
		}
		if scale > decimalDigitsMax {
			return value{}, errDecimalTooLong
		}
		if !fits {
			digits, _ := number.FloatPrec() // a value may have more digits than its type
			return textValue(number.FloatString(max(scale, digits))), nil
		}
		if v, ok := decimalOf(number, precision, scale); ok {
			return v, nil
		}
		return value{}, fmt.Errorf("the decimal does not fit %d digits with a scale of %d", precision, scale)
	})
	if fits {
		t.kind, t.name = kindDecimal, kindDecimal.String()
		t.precision, t.scale = precision, scale
	}
	return t
}

// decimalDigitsMax bounds the work for one decimal. PostgreSQL allows 16,383 digits after the point.
const decimalDigitsMax = 20_000

var errDecimalTooLong = fmt.Errorf("the decimal has more than %d digits", decimalDigitsMax)

// parseConnectDecimal reads both values of JsonConverter's decimal.format: unscaled bytes in Base64, and a number.
func parseConnectDecimal(text []byte, scale int64) (*big.Rat, error) {
	if len(text) > decimalDigitsMax || max(scale, -scale) > decimalDigitsMax {
		return nil, errDecimalTooLong
	}
	var unscaled []byte
	if text[0] == '"' && json.Unmarshal(text, &unscaled) == nil {
		return scaled(unscaled, scale)
	}
	_, power, _ := strings.Cut(strings.ToLower(string(text)), "e")
	if exponent, _ := strconv.ParseInt(power, 10, 32); max(exponent, -exponent) > decimalDigitsMax {
		return nil, errDecimalTooLong
	}
	if number, ok := new(big.Rat).SetString(string(text)); ok {
		return number, nil
	}
	return nil, fmt.Errorf("%.40s is not a decimal", text)
}

// scaled returns a big-endian number in two's complement, divided by 10 to the power of scale.
func scaled(unscaled []byte, scale int64) (*big.Rat, error) {
	if len(unscaled) > decimalDigitsMax/2 || max(scale, -scale) > decimalDigitsMax {
		return nil, errDecimalTooLong
	}
	n := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
	}
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(max(scale, -scale)), nil)
	if scale < 0 {
		return new(big.Rat).SetInt(n.Mul(n, power)), nil
	}
	return new(big.Rat).SetFrac(n, power), nil
}

func decimalText(unscaled []byte, scale int64) (value, error) {
	number, err := scaled(unscaled, scale)
	if err != nil {
		return value{}, err
	}
	return textValue(number.FloatString(int(max(scale, 0)))), nil
}
