package records

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"strandline/admin/search"
)

// Incomplete reports whether the scan has passed over records that it could not see.
func (l listView) Incomplete() bool {
	return len(l.Problems) > 0 || l.Unreadable > 0 || ((l.Held > 0 || l.Gaps != "") && l.Text != "")
}

var errEarlierRecordsMissed = errors.New(
	"some earlier records were not decoded or did not fit the search, so it may have missed them; " +
		"the command below names the reason")

// addDoubt shows why the list may lack matches, and passes that on to the request that continues a search. undecoded
// is the decoder's reason, and searched is nil without a search.
func (l *listView) addDoubt(undecoded error, searched *search.Search) {
	// A continued search starts with a new Search, so the link carries the doubt. "missed" stays to the end, and
	// "doubted" only until a match.
	doubt, parameter := undecoded, "&missed"
	if doubt == nil && searched != nil {
		doubt = searched.Doubt()
	}
	if doubt == nil && l.missed {
		doubt = errEarlierRecordsMissed
	}
	if doubt == nil && searched != nil && !l.Follow && l.found == 0 { // a later match can clear these doubts
		doubt, parameter = searched.Failure(), "&doubted"
		if doubt == nil && l.doubted && l.Found == 0 {
			doubt = errEarlierRecordsMissed
		}
	}
	if doubt == nil {
		return
	}
	l.Problems = append(l.Problems, doubt)
	if l.Continuation != "" && searched != nil {
		l.Continuation += parameter
	}
}

// NoMatch is the verdict of a search without rows. It says that no record matches only of a range that was read whole,
// and names that range.
func (l listView) NoMatch() string {
	switch {
	case l.Incomplete():
		return "The search is incomplete, because some records could not be searched. One of them may match."
	case !l.Ended:
		return "The search has not ended, so a match may still follow."
	}
	records := "record"
	if !l.firstPage {
		records = "newer record"
	}
	if !l.firstPage && l.scanQuery().Backward {
		records = "older record"
	}
	if l.Partition >= 0 {
		records += fmt.Sprint(" in partition ", l.Partition)
	}
	if l.firstPage && (l.From == "time" || l.From == "offset") {
		records += " from that " + l.From + " on"
	}
	return "No " + records + " matches."
}

// WholeSearch returns the link that repeats a search from the start of the log.
func (l listView) WholeSearch() string { return l.link("from", "start", "time", "", "offset", "") }

// TrimmedSearch returns the link that repeats a search without the blanks around its text, as pasting often adds them.
// It returns "" if there are none, or nothing else. A condition on a field ignores them anyway.
func (l listView) TrimmedSearch() string {
	trimmed := strings.TrimFunc(l.Text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	if trimmed == l.Text || trimmed == "" || l.Place == "field" || l.Place == "keyfield" {
		return ""
	}
	if l.Follow {
		return l.link("q", trimmed, "follow", "1")
	}
	return l.link("q", trimmed)
}

// FieldSearch returns the link that repeats a search for text as a search by field.
// It returns "" unless the text compares a field with a value.
func (l listView) FieldSearch() string {
	condition, err := search.ParseCondition(l.Text)
	if err != nil || condition.Operand == "" {
		return ""
	}
	switch l.Place {
	case "", "value":
		return l.link("in", "field")
	case "key", "exact":
		return l.link("in", "keyfield")
	default:
		return ""
	}
}
