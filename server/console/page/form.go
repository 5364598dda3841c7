package page

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/cluster"
)

var groupedDigits = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}(,\d{3})+$`)

// PlainNumber trims a field, and removes the commas of a number such as 44,666.
func PlainNumber(text string) string {
	text = strings.TrimSpace(text)
	if groupedDigits.MatchString(text) {
		return strings.ReplaceAll(text, ",", "")
	}
	return text
}

// ParseNumber reads a whole number as the console prints it. An error names the field by its label.
func ParseNumber(label, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(PlainNumber(text), 10, 64)
	if err == nil && n >= least && n <= most {
		return n, nil
	}
	if text = strings.TrimSpace(text); text != "" {
		label += " " + output.SafeName(text)
	}
	return 0, usage.Errorf("%s: want a number from %s to %s", label, formatCount(least), formatCount(most))
}

// TopicIDField is the hidden field with the id of the topic that a form was opened for.
const TopicIDField = "topic-id"

// TopicID returns the value of TopicIDField.
func TopicID(t kadm.TopicDetail) string { return cluster.TopicID(t.ID).String() }

// CheckTopicID refuses a form that was opened for another topic of the same name.
func CheckTopicID(formID string, t kadm.TopicDetail) error {
	if formID == TopicID(t) {
		return nil
	}
	return &StatusError{Status: http.StatusConflict, Err: usage.Errorf(
		"nothing was changed, because topic %s was deleted and created again after this form was opened. "+
			"The form now applies to the new topic", output.SafeName(t.Topic))}
}

// labelledError is an error of an operation that the command line shares. It names flags, and a form has labels.
type labelledError struct {
	error
	labels *strings.Replacer
}

func (e labelledError) Unwrap() error { return e.error }

// WithLabels makes a page show err with labels in place of flags. It returns nil for nil.
func WithLabels(err error, labels *strings.Replacer) error {
	if err == nil {
		return nil
	}
	return labelledError{err, labels}
}

var quotedCommand = regexp.MustCompile("`strandline [^`]*`")

// reword leaves whole commands as they are, since those are meant for a shell.
func (e labelledError) reword(text string) string {
	var out strings.Builder
	at := 0
	for _, command := range quotedCommand.FindAllStringIndex(text, -1) {
		out.WriteString(e.labels.Replace(text[at:command[0]]))
		out.WriteString(text[command[0]:command[1]])
		at = command[1]
	}
	return out.String() + e.labels.Replace(text[at:])
}
