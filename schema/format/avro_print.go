package format

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/avro"
)

// avroPrinter writes the JSON of a usual payload straight from its bytes. A search decodes every record, and building
// the library's maps for each took most of its time.
//
// The payload must have passed avroSizeChecker, so nothing is cut short. The printer gives up on whatever the library
// may refuse, and on a union that needs a name. The caller then uses the library, which has the only say on errors.
type avroPrinter struct {
	rest, out []byte
	gaveUp    bool
}

// printAvro returns the same text as avroToJSON, or false.
func printAvro(out []byte, root *avro.SchemaNode, checkedPayload []byte) ([]byte, bool) {
	p := avroPrinter{rest: checkedPayload, out: out}
	p.printValue(root)
	return p.out, !p.gaveUp
}

func (p *avroPrinter) giveUpIf(unusual bool) { p.gaveUp = p.gaveUp || unusual }

func (p *avroPrinter) read(n int64) []byte {
	read := p.rest[:n]
	p.rest = p.rest[n:]
	return read
}

func (p *avroPrinter) readLong() int64 {
	v, n := binary.Varint(p.rest)
	// A number with needless zero bytes is left to the library.
	padded := n > 1 && p.rest[n-1] == 0
	p.giveUpIf(padded)
	p.rest = p.rest[n:]
	return v
}

// printValue reads nothing once the printer has given up, because the position in the payload is then unknown.
func (p *avroPrinter) printValue(n *avro.SchemaNode) {
	if p.gaveUp {
		return
	}
	switch n.Type {
	case "record":
		p.printRecord(n)
	case "array":
		p.printArray(n)
	case "map":
		p.printMap(n)
	case "union":
		branch := &n.Branches[p.readLong()]
		p.giveUpIf(branch.Type != "null" && !isOptionalUnion(n))
		p.printValue(branch)
	case "string":
		p.printText(p.read(p.readLong()))
	case "bytes":
		p.printNative(n, p.read(p.readLong()))
	case "fixed":
		p.printNative(n, p.read(int64(n.Size)))
	case "int", "long":
		p.printInteger(n, p.readLong())
	case "float":
		p.printNative(n, math.Float32frombits(binary.LittleEndian.Uint32(p.read(4))))
	case "double":
		p.printNative(n, math.Float64frombits(binary.LittleEndian.Uint64(p.read(8))))
	case "enum":
		p.printSymbol(n, p.readLong())
	case "boolean":
		b := p.read(1)[0]
		p.giveUpIf(b > 1)
		p.out = strconv.AppendBool(p.out, b == 1)
	case "null":
		p.out = append(p.out, "null"...)
	default:
		p.gaveUp = true
	}
}

func (p *avroPrinter) printText(text []byte) {
	var notUTF8 error
	p.out, notUTF8 = jsontext.AppendQuote(p.out, text)
	p.giveUpIf(notUTF8 != nil)
}

// printName prints the name of a field or a symbol. Avro allows no character there that JSON escapes.
func (p *avroPrinter) printName(name string) {
	p.out = append(p.out, '"')
	p.out = append(p.out, name...)
	p.out = append(p.out, '"')
}

// printNative prints a number or bytes, given in the form that the library decodes them to.
func (p *avroPrinter) printNative(n *avro.SchemaNode, native any) {
	value, _ := avroToJSON(nil, n, native) // a number or bytes cannot fail, and need no budget
	p.out = appendJSON(p.out, value, false)
}

func (p *avroPrinter) printInteger(n *avro.SchemaNode, v int64) {
	p.giveUpIf(n.Type == "int" && int64(int32(v)) != v)
	if n.LogicalType != "" {
		p.printNative(n, v)
		return
	}
	p.out = strconv.AppendInt(p.out, v, 10)
}

func (p *avroPrinter) printSymbol(n *avro.SchemaNode, i int64) {
	p.giveUpIf(i < 0 || i >= int64(len(n.Symbols)))
	if !p.gaveUp {
		p.printName(n.Symbols[i])
	}
}

func (p *avroPrinter) printRecord(n *avro.SchemaNode) {
	p.out = append(p.out, '{')
	for i := range n.Fields {
		if i > 0 {
			p.out = append(p.out, ',')
		}
		p.printName(n.Fields[i].Name)
		p.out = append(p.out, ':')
		p.printValue(&n.Fields[i].Type)
	}
	p.out = append(p.out, '}')
}

// eachItem calls readItem for the items in all blocks of an array or a map.
func (p *avroPrinter) eachItem(readItem func()) {
	for !p.gaveUp {
		count := p.readLong()
		if count == 0 {
			return
		}
		p.giveUpIf(count < 0) // a negative count is followed by the block's size
		for ; count > 0 && !p.gaveUp; count-- {
			before := len(p.rest)
			readItem()
			p.giveUpIf(len(p.rest) == before) // the library limits the items without bytes
		}
	}
}

func (p *avroPrinter) printArray(n *avro.SchemaNode) {
	p.out = append(p.out, '[')
	start := len(p.out)
	p.eachItem(func() {
		if len(p.out) > start {
			p.out = append(p.out, ',')
		}
		p.printValue(n.Items)
	})
	p.out = append(p.out, ']')
}

// printMap sorts the entries by key.
func (p *avroPrinter) printMap(n *avro.SchemaNode) {
	type entry struct{ key, value []byte }
	var entries []entry
	before := p.out
	p.eachItem(func() {
		key := p.read(p.readLong())
		p.out = nil
		p.printValue(n.Values)
		entries = append(entries, entry{key, p.out})
	})
	slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	p.out = append(before, '{')
	for i, e := range entries {
		if i > 0 {
			p.giveUpIf(bytes.Equal(e.key, entries[i-1].key))
			p.out = append(p.out, ',')
		}
		p.printText(e.key)
		p.out = append(p.out, ':')
		p.out = append(p.out, e.value...)
	}
	p.out = append(p.out, '}')
}
