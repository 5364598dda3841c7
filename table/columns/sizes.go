package columns

import "strandline/table/rules"

// ValueSizes returns the rough size of each field of an event's row. It leaves out null fields and known placeholders,
// and returns nil for a row that does not decode.
func (e *Events) ValueSizes(row EncodedValue) (sizes []rules.ValueSize) {
	if row.Shape == nil || row.Shape.root.unwrapOptional().kind != kindStruct {
		return nil
	}
	defer func() { _ = recover() }() // as in Rows.decode, which reports the panic in the row
	e.marks.reset()
	v, err := row.Shape.decode(&e.marks, row.Payload)
	if err != nil || !v.set {
		return nil
	}
	for i, f := range row.Shape.root.unwrapOptional().fields {
		if v.children[i].set {
			sizes = append(sizes, rules.ValueSize{Column: f.name, Bytes: v.children[i].size()})
		}
	}
	return sizes
}

func (v *value) size() int {
	const elementBytes = 4
	if len(v.children) == 0 {
		return len(v.bytes)
	}
	size := 0
	for i := range v.children {
		size += max(v.children[i].size(), elementBytes)
	}
	return size
}
