package cost

import (
	"bufio"
	"fmt"
	"hash/maphash"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// question is a row of BenchmarkYear: a command, and how to know its answer from the input.
type question struct {
	name string
	// indexed says that the topic has remote.key.index.enable.
	indexed bool
	// script is for bash. It has the variables STRANDLINE_BOOTSTRAP and TOPIC, and the command strandline.
	script string
	// selects and line give the lines of the answer, in any order.
	selects func(order) bool
	line    func(order, []byte) []byte
	// erases says that the answer is what the topic has afterwards. Such a question is the last for its topic.
	erases bool
}

// questionsAbout lists the rows of one format. kcat gets only those that it can answer without a decoder for Avro,
// which Debian's build lacks.
func questionsAbout(y yearOfOrders, avro bool) []question {
	const (
		kcat      = `kcat -C -q -e -b "$STRANDLINE_BOOTSTRAP" -t "$TOPIC"`
		highCents = centsMax - 100
	)
	consume := `strandline consume "$TOPIC" --exit-at-end`
	if avro {
		consume += " --decode"
	}
	customer := y.someCustomer()
	key := customerKey(customer)
	from, until := yearStart.AddDate(0, 2, 0), yearStart.AddDate(0, 3, 0)
	hasKey := func(o order) bool { return o.customer == customer }
	inMonth := func(o order) bool { return from.UnixMilli() <= o.millis && o.millis < until.UnixMilli() }
	var all []question
	add := func(name, script string, selects func(order) bool) *question {
		all = append(all, question{name: name, script: script, selects: selects, line: order.appendJSON})
		return &all[len(all)-1]
	}

	byKey := fmt.Sprintf("%s --search %s --in exact", consume, key)
	add("one key, with the index", byKey, hasKey).indexed = true
	add("one key, without", byKey, hasKey)
	grep := fmt.Sprintf(`%s -f '%%k %%T\n' | grep '^%s '`, kcat, key)
	add("one key, `kcat` and `grep`", grep, hasKey).line = order.appendKeyAndTime

	add("a field's text", fmt.Sprintf("%s --search customer.id=%s --in field", consume, key), hasKey)
	if !avro {
		add("a field's text, `kcat` and `jq`", fmt.Sprintf(`%s | jq -c 'select(.customer.id == "%s")'`, kcat, key), hasKey)
	}
	add("a field's number", fmt.Sprintf("%s --search 'cents>%d' --in field", consume, highCents),
		func(o order) bool { return o.cents > highCents })

	add("a month", fmt.Sprintf("%s --offset %s --until %s", consume, from.Format(time.DateOnly),
		until.Format(time.DateOnly)), inMonth)
	if !avro {
		add("a month, `kcat`", fmt.Sprintf("%s -o s@%d -o e@%d", kcat, from.UnixMilli(), until.UnixMilli()), inMonth)
	}

	erasure := question{
		name:    "erasing one key, without",
		script:  fmt.Sprintf(`strandline topic erase "$TOPIC" --key %s --execute`, key),
		selects: func(o order) bool { return !hasKey(o) },
		line:    order.appendKeyAndTime,
		erases:  true,
	}
	indexed := erasure
	indexed.name = "erasing one key, with the index"
	indexed.indexed = true
	return append(all, indexed, erasure)
}

// keysAndTimes is the script that prints a topic as order.appendKeyAndTime does.
const keysAndTimes = `strandline consume "$TOPIC" --exit-at-end --format '%k %d\n'`

// answer stands for a set of lines, whatever their order. A month of a large year would not fit in memory.
type answer struct {
	Lines   int
	HashSum uint64
}

var answerSeed = maphash.MakeSeed()

func (a *answer) add(line []byte) {
	a.Lines++
	a.HashSum += maphash.Bytes(answerSeed, line)
}

func (q question) rightAnswer(y yearOfOrders) (a answer) {
	var line []byte
	for o := range y.all() {
		if q.selects(o) {
			line = q.line(o, line[:0])
			a.add(line)
		}
	}
	return a
}

func answerIn(t testing.TB, path string) (a answer) {
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		a.add(lines.Bytes())
	}
	require.NoError(t, lines.Err())
	return a
}
