package page

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"strandline/admin/output"
)

const rowsPerPage = 50

// Column is a column of a table. It sorts if it has a Key, and Compare or Optional.
type Column[T any] struct {
	Key, Title string
	Number     bool // aligned right, and sorted from the largest at first
	Wide       bool // hidden on a narrow screen; its cells need the class wide
	Widest     bool // hidden on a medium screen too; its cells need the class widest
	Compare    func(a, b T) int
	// Optional returns the number to sort by. Rows that lack it come last, in both directions.
	Optional func(T) output.OptionalInt
}

// compare orders two rows. direction is 1 for ascending, and -1 for descending.
func (c Column[T]) compare(a, b T, direction int) int {
	if c.Optional == nil {
		return direction * c.Compare(a, b)
	}
	switch x, y := c.Optional(a), c.Optional(b); {
	case x.OK == y.OK:
		return direction * cmp.Compare(x.N, y.N)
	case x.OK:
		return -1
	}
	return 1
}

// CompareBy compares rows by one value.
func CompareBy[T any, V cmp.Ordered](value func(T) V) func(a, b T) int {
	return func(a, b T) int { return cmp.Compare(value(a), value(b)) }
}

// TableSpec defines an HTML table. The URL parameters "q", "sort" and "page" filter, sort and paginate its rows.
type TableSpec[T any] struct {
	Noun    string // what a row is called, such as "topic"
	Columns []Column[T]
	Sort    string         // key of the default sort column; a "-" prefix means descending
	Text    func(T) string // returns a row's text for filtering and for breaking sort ties
	Prefix  string         // prefix of this table's URL query keys, if a page has several tables
	PerPage int
}

// Table is one page of rows, as passed to the "filter", "head" and "pager" templates.
type Table[T any] struct {
	Rows            []T
	Total, Matching int
	First, Last     int // 1-based positions of this page's first and last row among the matching rows

	Noun, Path, Prefix, Filter string
	Kept                       url.Values // URL parameters to preserve when the user changes the filter
	Headings                   []Heading
	Previous, Next             string // URLs of the neighbouring pages, or empty
}

// Heading is the top of a column.
type Heading struct {
	Title, Link          string
	Order                string // a value of aria-sort, or empty
	Number, Wide, Widest bool
}

// BuildTable filters, sorts and pages rows as the request asks. It leaves rows unchanged.
func BuildTable[T any](r *http.Request, rows []T, l TableSpec[T]) Table[T] {
	query := r.URL.Query()
	t := Table[T]{
		Total:  len(rows),
		Noun:   l.Noun,
		Path:   r.URL.Path,
		Prefix: l.Prefix,
		Filter: query.Get(l.Prefix + "q"),
		Kept:   r.URL.Query(),
	}
	t.Kept.Del(l.Prefix + "q")
	t.Kept.Del(l.Prefix + "page")
	link := func(key, value string) string {
		changed := r.URL.Query()
		changed.Del(l.Prefix + "page")
		changed.Set(l.Prefix+key, value)
		return t.Path + "?" + changed.Encode()
	}

	rows = l.filterRows(rows, t.Filter)
	order := l.sort(rows, query.Get(l.Prefix+"sort"))
	for _, c := range l.Columns {
		h := Heading{Title: c.Title, Number: c.Number, Wide: c.Wide, Widest: c.Widest}
		switch {
		case c.Key == "":
		case order == c.Key:
			h.Order, h.Link = "ascending", link("sort", "-"+c.Key)
		case order == "-"+c.Key:
			h.Order, h.Link = "descending", link("sort", c.Key)
		case c.Number:
			h.Link = link("sort", "-"+c.Key)
		default:
			h.Link = link("sort", c.Key)
		}
		t.Headings = append(t.Headings, h)
	}

	size := cmp.Or(l.PerPage, rowsPerPage)
	number, _ := strconv.Atoi(query.Get(l.Prefix + "page"))
	number = max(min(number, (len(rows)+size-1)/size), 1)
	t.Matching = len(rows)
	t.First = (number-1)*size + 1
	t.Last = min(number*size, len(rows))
	t.Rows = rows[t.First-1 : t.Last]
	if number > 1 {
		t.Previous = link("page", strconv.Itoa(number-1))
	}
	if t.Last < len(rows) {
		t.Next = link("page", strconv.Itoa(number+1))
	}
	return t
}

// filterRows returns a new slice of the rows whose text contains every word of filter, ignoring case.
func (t TableSpec[T]) filterRows(rows []T, filter string) []T {
	rows, words := slices.Clone(rows), strings.Fields(strings.ToLower(filter))
	if t.Text == nil || len(words) == 0 {
		return rows
	}
	return slices.DeleteFunc(rows, func(row T) bool {
		text := strings.ToLower(t.Text(row))
		return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
	})
}

// sort applies the wanted order, or the default if no column has that key. It returns the order.
func (t TableSpec[T]) sort(rows []T, wanted string) string {
	for _, order := range []string{wanted, t.Sort} {
		key, descending := strings.CutPrefix(order, "-")
		i := slices.IndexFunc(t.Columns, func(c Column[T]) bool { return c.Key == key })
		if key == "" || i < 0 {
			continue
		}
		direction := 1
		if descending {
			direction = -1
		}
		slices.SortStableFunc(rows, func(a, b T) int {
			by := t.Columns[i].compare(a, b, direction)
			if by == 0 && t.Text != nil {
				return strings.Compare(t.Text(a), t.Text(b))
			}
			return by
		})
		return order
	}
	return ""
}
