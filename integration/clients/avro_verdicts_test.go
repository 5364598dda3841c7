package clients

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/schema/format"
)

// avroPairs makes two versions of a schema at once. Each part is mostly the same in both.
type avroPairs struct {
	*rand.Rand
	names []versions // of the types so far
}

type versions [2]string

func both(layout string, parts ...versions) (out versions) {
	for i := range out {
		var args []any
		for _, part := range parts {
			args = append(args, part[i])
		}
		out[i] = fmt.Sprintf(layout, args...)
	}
	return out
}

func (a *avroPairs) pick(choices ...string) versions {
	first := choices[a.IntN(len(choices))]
	if a.IntN(5) > 0 {
		return versions{first, first}
	}
	return versions{first, choices[a.IntN(len(choices))]}
}

// list sometimes leaves an item out of one version.
func (a *avroPairs) list(item func(int) versions) (out versions) {
	for n := range a.IntN(4) {
		for i, text := range item(n) {
			if a.IntN(8) > 0 {
				out[i] = strings.TrimPrefix(out[i]+","+text, ",")
			}
		}
	}
	return out
}

func (a *avroPairs) name() versions {
	n := fmt.Sprint(max(0, len(a.names)-a.IntN(4)/3))
	if kit.Long() { // among that many pairs, a name used twice meets the refusal in docs/schema-registry.md
		n = fmt.Sprint(len(a.names))
	}
	name := a.pick("T"+n, "a.T"+n, "b.T"+n, "a.U"+n)
	a.names = append(a.names, name)
	return both(`"name":%q,"aliases":[%s]`, name, a.pick("", `"T`+n+`"`, `"a.U`+n+`"`, `"b.T`+n+`"`, `".T`+n+`"`))
}

func (a *avroPairs) schema(depth int) versions {
	if a.IntN(4) > 0 {
		return a.branch(depth)
	}
	if a.IntN(2) > 0 {
		return both("[%s]", a.list(func(int) versions { return a.branch(depth) }))
	}
	layout, inner := a.pick(`%s`, `[%s]`, `["null",%s]`, `[%s,"null"]`), a.branch(depth)
	return versions{both(layout[0], inner)[0], both(layout[1], inner)[1]}
}

func (a *avroPairs) branch(depth int) versions {
	decimal := a.pick("", `,"logicalType":"decimal","precision":4,"scale":2`, `,"logicalType":"decimal","precision":4`,
		`,"logicalType":"decimal","precision":6,"scale":2`, `,"logicalType":"decimal"`)
	switch n := a.IntN(7 + 3*depth); {
	case n > 7:
		return both(`{"type":%q,%s,"fields":[%s]}`, a.pick("record", "record", "error"), a.name(),
			a.list(func(i int) versions {
				return both(`{"name":%q,"type":%s%s%s}`, a.pick(fmt.Sprint("f", i), fmt.Sprint("g", i)), a.schema(depth-1),
					a.pick("", "", `,"default":null`, `,"default":1`, `,"default":"A"`, `,"default":{}`),
					a.pick("", "", "", "", "", "", `,"aliases":["h"]`, `,"aliases":["g0"]`))
			}))
	case n == 7:
		return both(`{"type":%s:%s}`, a.pick(`"array","items"`, `"map","values"`), a.schema(depth-1))
	case n == 6:
		return both(`{"type":"enum",%s,"symbols":[%s]%s}`, a.name(), a.pick(`"A"`, `"A","B"`, `"C","B","A"`),
			a.pick("", `,"default":"A"`))
	case n == 5:
		return both(`{"type":"fixed",%s,"size":%s%s}`, a.name(), a.pick("4", "16"), decimal)
	case n == 4:
		return both(`{"type":%q%s}`, a.pick("bytes", "string"), decimal)
	case n == 3 && len(a.names) > 0:
		return both("%q", a.names[a.IntN(len(a.names))])
	case n == 2:
		return both(`{"type":%q,"logicalType":%q}`, a.pick("int", "long", "string"),
			a.pick("date", "timestamp-millis", "timestamp-micros", "uuid"))
	}
	return both("%q", a.pick("null", "boolean", "int", "long", "float", "double", "bytes", "string"))
}

func TestAvroVerdictsEqualJavas(t *testing.T) {
	java := exec.CommandContext(t.Context(), kit.Tool(t, "java"),
		kit.JavaClass(t, "testdata/AvroVerdicts.java", kit.AvroJars(t)...)...)
	random, pairs := rand.New(rand.NewPCG(kit.Seed(t), 0)), make([]string, 2000)
	if kit.Long() {
		pairs = make([]string, 100_000)
	}
	for i := range pairs {
		var pair versions
		for pair[0] == pair[1] {
			pair = (&avroPairs{Rand: random}).schema(random.IntN(4))
		}
		pairs[i] = pair[0] + "\t" + pair[1]
	}
	var stderr strings.Builder
	java.Stdin, java.Stderr = strings.NewReader(strings.Join(pairs, "\n")), &stderr
	out, err := java.Output()
	require.NoError(t, err, stderr.String())
	verdicts, counts := strings.Fields(string(out)), map[string]int{}
	require.Len(t, verdicts, len(pairs))
	var differences []string
	for i, verdict := range verdicts {
		counts[verdict]++
		if verdict == "INVALID" {
			continue
		}
		readerText, writerText, _ := strings.Cut(pairs[i], "\t")
		reader, err := format.Parse(format.Source{Type: format.Avro, Text: readerText})
		writer, otherErr := format.Parse(format.Source{Type: format.Avro, Text: writerText})
		if err = cmp.Or(err, otherErr); err != nil {
			differences = append(differences, fmt.Sprintln(pairs[i], err))
		} else if problems := format.Incompatibilities(reader, writer); verdict != "AMBIGUOUS" &&
			(problems == nil) != (verdict == "COMPATIBLE") {
			differences = append(differences, fmt.Sprintln(pairs[i], "is", verdict, "in Java; our problems:", problems))
		}
	}
	t.Log(counts)
	slices.SortFunc(differences, func(a, b string) int { return len(a) - len(b) })
	require.Zero(t, len(differences), "the shortest differences: %s", differences[:min(8, len(differences))])
	require.Greater(t, min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]), len(pairs)/5)
}
