package output

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Failures collects errors by partition. Partitions with the same error share a line.
type Failures struct {
	topics []topicFailure
}

type topicFailure struct {
	topic      string
	partitions []string
	err        error
}

func (f *Failures) Add(topic string, partition int32, err error) {
	p := strconv.Itoa(int(partition))
	for i, t := range f.topics {
		if t.topic == topic && t.err.Error() == err.Error() {
			f.topics[i].partitions = append(t.partitions, p)
			return
		}
	}
	f.topics = append(f.topics, topicFailure{topic, []string{p}, err})
}

// Err returns the collected errors, or nil.
func (f *Failures) Err() (joined error) {
	var causes []error
	places := map[string][]string{}
	for _, t := range f.topics {
		text := t.err.Error()
		if places[text] == nil {
			causes = append(causes, t.err)
		}
		places[text] = append(places[text], fmt.Sprintf("topic %s partition %s", t.topic, strings.Join(t.partitions, ", ")))
	}
	for _, err := range causes {
		joined = errors.Join(joined, fmt.Errorf("%s: %w", strings.Join(places[err.Error()], "; "), err))
	}
	return joined
}

// Footnotes collects messages about partitions, to be printed below a table.
type Footnotes struct{ Failures }

func (f *Footnotes) Note(topic string, partition int32, message string) {
	if message != "" {
		f.Add(SafeName(topic), partition, errors.New(SafeText(oneLine(message))))
	}
}

func (f *Footnotes) Print(w io.Writer) {
	if err := f.Err(); err != nil {
		fmt.Fprintf(w, "\n%v\n", err)
	}
}
