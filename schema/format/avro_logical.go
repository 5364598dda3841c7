package format

import (
	"encoding/json"
	"math/big"
	"strings"
	"time"
	"uuid"

	"github.com/twmb/avro"
)

// timeType is a logical type that counts units since 1970 or since midnight.
type timeType struct {
	unit   time.Duration
	layout string
}

const (
	timeOfDayLayout = "15:04:05.999999999"
	localTimeLayout = "2006-01-02T" + timeOfDayLayout
)

var timeTypes = map[string]timeType{
	"date":                   {24 * time.Hour, time.DateOnly},
	"time-millis":            {time.Millisecond, timeOfDayLayout},
	"time-micros":            {time.Microsecond, timeOfDayLayout},
	"timestamp-millis":       {time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {time.Millisecond, localTimeLayout},
	"local-timestamp-micros": {time.Microsecond, localTimeLayout},
	"local-timestamp-nanos":  {time.Nanosecond, localTimeLayout},
}

func (tt timeType) example() string {
	return time.Date(2026, 1, 31, 9, 30, 0, 0, time.UTC).Format(tt.layout)
}

// format formats a number of time units as text. It fails if the text would not parse back, such as after the year
// 9999.
func (tt timeType) format(count int64) (string, bool) {
	var t time.Time
	if perSecond := int64(time.Second / tt.unit); perSecond > 0 {
		t = time.Unix(count/perSecond, count%perSecond*int64(tt.unit))
	} else {
		t = time.Unix(count*int64(tt.unit/time.Second), 0)
	}
	text := t.UTC().Format(tt.layout)
	again, ok := tt.parse(text)
	return text, ok && again == count
}

// parse returns the count of units in a text. It fails for a time that is finer than the unit.
func (tt timeType) parse(text string) (int64, bool) {
	t, err := time.Parse(tt.layout, text)
	if tt.layout == timeOfDayLayout {
		t = t.AddDate(1970, 0, 0)
	}
	count := big.NewInt(t.Unix())
	count.Mul(count, big.NewInt(1e9)).Add(count, big.NewInt(int64(t.Nanosecond())))
	count, rest := count.QuoRem(count, big.NewInt(int64(tt.unit)), new(big.Int))
	return count.Int64(), err == nil && rest.Sign() == 0 && count.IsInt64()
}

// shownAsDecimal reports whether a type appears in JSON as a decimal number. A decimal type with too many digits
// appears as bytes.
func shownAsDecimal(n *avro.SchemaNode) bool {
	return n.LogicalType == "decimal" && n.Precision <= maxDigits/2 && n.Size <= maxDigits/2
}

// logicalToJSON returns the JSON of a time, a decimal or a UUID.
func logicalToJSON(n *avro.SchemaNode, native any) (any, bool) {
	c, isClock := timeTypes[n.LogicalType]
	switch v := native.(type) {
	case int32:
		return logicalToJSON(n, int64(v))
	case int64:
		if isClock {
			return c.format(v)
		}
	case []byte:
		if shownAsDecimal(n) && len(v) <= maxDigits/2 {
			return json.Number(avro.RatFromBytes(v, n.Scale).FloatString(n.Scale)), true
		}
		if n.LogicalType == "uuid" {
			return uuid.UUID(v).String(), true
		}
	}
	return nil, false
}

// logicalFromJSON is the reverse of logicalToJSON. A decimal may also be a string.
func logicalFromJSON(n *avro.SchemaNode, value any) (any, bool) {
	text, isString := value.(string)
	if number, ok := value.(json.Number); ok {
		text = string(number)
	}
	if c, ok := timeTypes[n.LogicalType]; ok && isString {
		if count, ok := c.parse(text); ok {
			return avroInteger(n, count)
		}
	}
	if n.LogicalType == "uuid" && n.Type == "fixed" && len(text) == 36 {
		id, err := uuid.Parse(text)
		return id[:], err == nil
	}
	if shownAsDecimal(n) && withinDigitLimit(text) && strings.Trim(text, "+-.eE0123456789") == "" &&
		json.Valid([]byte(text)) {
		return decimalBytes(n, text)
	}
	return nil, false
}

// decimalBytes returns the unscaled number in two's complement. It never rounds.
func decimalBytes(n *avro.SchemaNode, text string) ([]byte, bool) {
	exact, ok := new(big.Rat).SetString(text)
	if !ok {
		return nil, false
	}
	exact.Mul(exact, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n.Scale)), nil)))
	unscaled := exact.Num()
	if !exact.IsInt() || len(strings.TrimPrefix(unscaled.String(), "-")) > n.Precision {
		return nil, false
	}
	negative := unscaled.Sign() < 0
	if negative {
		unscaled.Not(unscaled)
	}
	raw := unscaled.FillBytes(make([]byte, max(n.Size, unscaled.BitLen()/8+1)))
	for i := 0; negative && i < len(raw); i++ {
		raw[i] = ^raw[i]
	}
	return raw, true
}
