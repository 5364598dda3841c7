package columns

import (
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/iceberg-go"
)

// sink writes the values of one node to one column. Arrow cannot take back half a row, so a row
// is checked before any of it is written. Neither function sees a null.
type sink struct {
	check func(*value) error // nil if the column holds every value
	put   func(array.Builder, *value)
}

func (s *sink) fits(v *value) error {
	if s.check == nil || !v.set {
		return nil
	}
	return s.check(v)
}

func (s *sink) write(b array.Builder, v *value) {
	if v.set {
		s.put(b, v)
	} else {
		b.AppendNull()
	}
}

func doubtful(sinks []sink) bool {
	return slices.ContainsFunc(sinks, func(s sink) bool { return s.check != nil })
}

func conflict(t *node, column iceberg.Type) error {
	return fmt.Errorf("its column has the type %s, which cannot hold this %s", column.Type(), t.kind)
}

func refuse(t *node, column iceberg.Type) sink {
	err := conflict(t, column)
	return sink{check: func(*value) error { return err }}
}

func bind(t *node, column iceberg.Type) sink {
	t = t.plain()
	switch k := kindOf(column); {
	case isUnion(column) && t.kind != kindUnion:
		union := bindUnion(asUnion(t), column)
		return sink{
			check: func(v *value) error { return union.fits(&value{set: true, kids: []value{*v}}) },
			put:   func(b array.Builder, v *value) { union.put(b, &value{set: true, kids: []value{*v}}) },
		}
	case t.kind == kindUnion:
		return bindUnion(t, column)
	case k == kindString && (t.kind >= kindStruct || t.kind == kindJSON):
		return sink{put: func(b array.Builder, v *value) { b.(*array.StringBuilder).BinaryBuilder.Append(appendJSON(nil, t, v)) }}
	case k < kindStruct && t.kind < kindStruct:
		return bindScalar(t, column)
	case k != t.kind:
		return refuse(t, column)
	}
	switch c := column.(type) {
	case *iceberg.ListType:
		return bindRepeated(bind(t.fields[0].node, c.Element))
	case *iceberg.MapType:
		return bindRepeated(bind(t.fields[0].node, c.KeyType), bind(t.fields[1].node, c.ValueType))
	}
	m := bindMembers(t, column.(*iceberg.StructType).FieldList, false)
	s := sink{put: func(b array.Builder, v *value) {
		fields := b.(*array.StructBuilder)
		fields.Append(true)
		for i := range m.from {
			m.write(i, fields.FieldBuilder(i), v)
		}
	}}
	if doubtful(m.sinks) {
		s.check = m.fits
	}
	return s
}

// members pairs the fields of a struct or a union with columns.
type members struct {
	t     *node
	sinks []sink // by field
	from  []int  // by column: the field, or -1
}

func bindMembers(t *node, columns []iceberg.NestedField, top bool) *members {
	m := &members{t: t, from: slices.Repeat([]int{-1}, len(columns))}
	index := byComment(columns, t, top)
	for i, f := range t.fields {
		if c, exists := index[comment(t, f.name)]; exists {
			m.from[c], m.sinks = i, append(m.sinks, bind(f.node, columns[c].Type))
		} else {
			m.sinks = append(m.sinks, refuse(f.node, iceberg.UnknownType{}))
		}
	}
	return m
}

func (m *members) fits(v *value) error {
	for i := range m.sinks {
		if err := m.sinks[i].fits(&v.kids[i]); err != nil {
			return inField(m.t.fields[i].name, err)
		}
	}
	return nil
}

func (m *members) write(column int, b array.Builder, v *value) {
	if i := m.from[column]; i >= 0 {
		m.sinks[i].write(b, &v.kids[i])
	} else {
		b.AppendNull()
	}
}

func bindUnion(t *node, column iceberg.Type) sink {
	var branches []sink
	s := sink{
		check: func(v *value) error { return branches[v.n].fits(&v.kids[0]) },
		put:   func(b array.Builder, v *value) { branches[v.n].write(b, &v.kids[0]) },
	}
	if !isUnion(column) {
		for _, branch := range t.fields {
			if t.holds(column, branch) {
				branches = append(branches, bind(branch.node, column))
			} else {
				branches = append(branches, refuse(branch.node, column))
			}
		}
		return s
	}
	m := bindMembers(t, column.(*iceberg.StructType).FieldList, false)
	branches = m.sinks
	s.put = func(b array.Builder, v *value) {
		fields := b.(*array.StructBuilder)
		fields.Append(true)
		for c, i := range m.from {
			if int64(i) == v.n {
				branches[i].write(fields.FieldBuilder(c), &v.kids[0])
			} else {
				fields.FieldBuilder(c).AppendNull()
			}
		}
	}
	return s
}

// bindRepeated takes the sink of a list's element, or those of a map's key and value.
func bindRepeated(kids ...sink) sink {
	s := sink{put: func(b array.Builder, v *value) {
		var into [2]array.Builder
		if m, ok := b.(*array.MapBuilder); ok {
			m.Append(true)
			into[0], into[1] = m.KeyBuilder(), m.ItemBuilder()
		} else {
			b.(*array.ListBuilder).Append(true)
			into[0] = b.(*array.ListBuilder).ValueBuilder()
		}
		for i := range v.kids {
			kids[i%len(kids)].write(into[i%len(kids)], &v.kids[i])
		}
	}}
	if doubtful(kids) {
		s.check = func(v *value) (err error) {
			for i := 0; err == nil && i < len(v.kids); i++ {
				err = kids[i%len(kids)].fits(&v.kids[i])
			}
			return err
		}
	}
	return s
}

var puts = [kindStruct]func(array.Builder, *value){
	kindBool:        func(b array.Builder, v *value) { b.(*array.BooleanBuilder).Append(v.n != 0) },
	kindInt:         func(b array.Builder, v *value) { b.(*array.Int32Builder).Append(int32(v.n)) },
	kindLong:        func(b array.Builder, v *value) { b.(*array.Int64Builder).Append(v.n) },
	kindFloat:       func(b array.Builder, v *value) { b.(*array.Float32Builder).Append(float32(v.f)) },
	kindDouble:      func(b array.Builder, v *value) { b.(*array.Float64Builder).Append(v.f) },
	kindDecimal:     func(b array.Builder, v *value) { b.(*array.Decimal128Builder).Append(v.decimal()) },
	kindDate:        func(b array.Builder, v *value) { b.(*array.Date32Builder).Append(arrow.Date32(v.n)) },
	kindTime:        func(b array.Builder, v *value) { b.(*array.Time64Builder).Append(arrow.Time64(v.n)) },
	kindTimestamp:   func(b array.Builder, v *value) { b.(*array.TimestampBuilder).Append(arrow.Timestamp(v.n)) },
	kindTimestampTz: func(b array.Builder, v *value) { b.(*array.TimestampBuilder).Append(arrow.Timestamp(v.n)) },
	kindString:      func(b array.Builder, v *value) { b.(*array.StringBuilder).BinaryBuilder.Append(v.bytes) },
	kindBinary:      func(b array.Builder, v *value) { b.(*array.BinaryBuilder).Append(v.bytes) },
}

// bindScalar lets a column take a value of another type only if nothing of the value is lost.
// Registries allow such changes, as from int to double or from string to bytes.
func bindScalar(t *node, column iceberg.Type) sink {
	k := kindOf(column)
	put := puts[k]
	decimal, _ := column.(iceberg.DecimalType)
	switch {
	case put == nil:
		return refuse(t, column)
	case k == t.kind && (k != kindDecimal || decimal.Scale() == t.scale && decimal.Precision() >= t.precision),
		k == kindLong && t.kind == kindInt, k == kindDouble && t.kind == kindFloat, k == kindBinary && t.kind == kindString:
		return sink{put: put}
	}
	err := conflict(t, column)
	convert := func(v *value) (value, bool) {
		if k == kindString && t.kind == kindTime {
			s, _ := scalarText(t, v)
			return text(s), true
		}
		if k == kindString {
			return *v, t.kind == kindBinary && utf8.Valid(v.bytes)
		}
		n, ok := wholeNumber(t, v)
		return numberAs(k, decimal, n, ok)
	}
	return sink{
		check: func(v *value) error {
			if _, ok := convert(v); !ok {
				return err
			}
			return nil
		},
		put: func(b array.Builder, v *value) {
			converted, _ := convert(v)
			put(b, &converted)
		},
	}
}

func wholeNumber(t *node, v *value) (int64, bool) {
	switch t.kind {
	case kindInt, kindLong:
		return v.n, true
	case kindFloat, kindDouble:
		return int64(v.f), v.f == math.Trunc(v.f) && math.Abs(v.f) < 1<<53
	case kindDecimal:
		return v.n, t.scale == 0 && v.high == v.n>>63
	default:
		return 0, false
	}
}

func numberAs(k kind, decimal iceberg.DecimalType, n int64, ok bool) (value, bool) {
	v := value{set: true, n: n, high: n >> 63, f: float64(n)}
	switch k {
	case kindInt:
		return v, ok && n == int64(int32(n))
	case kindLong:
		return v, ok
	case kindFloat:
		return v, ok && math.Abs(v.f) <= 1<<24
	case kindDouble:
		return v, ok && math.Abs(v.f) < 1<<53
	case kindDecimal:
		return v, ok && decimal.Scale() == 0 && decimal128.FromI64(n).FitsInPrecision(int32(decimal.Precision()))
	default:
		return v, false
	}
}
