package process

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const marchFlags = "--offset 2026-03-01 --until 2026-04-01"

// datedRecords returns records for `produce --input json`. Each is a date of 2026, which is also its value.
func datedRecords(t *testing.T, dates ...string) (input string) {
	for _, date := range dates {
		at, err := time.Parse(time.DateOnly, "2026-"+date)
		require.NoError(t, err)
		input += fmt.Sprintf(`{"timestamp":%d,"value":"%s"}`+"\n", at.UnixMilli(), date)
	}
	return input
}

func startWithStore(t *testing.T) shell {
	s := shell{kit.Start(t, map[string]string{"remote.store.url": "file://" + t.TempDir(), "log.retention.ms": "-1"}), t}
	s.line(0, "topic create t --partitions 1")
	return s
}

// upload writes one object.
func (s shell) upload(input string) {
	s.does(input, "produce", "t", "--input", "json")
	s.line(0, "tier flush")
}

// dates returns what a range prints, and what the command says beside it.
func (s shell) dates(flags string) (dates, said string) {
	s.t.Helper()
	out, said, code := s.CLI("", strings.Fields("consume t "+flags)...)
	require.Zero(s.t, code, "%s: %s", flags, said)
	return strings.Join(strings.Fields(out), " "), said
}

func TestARangeOfTimeHasExactlyItsRecords(t *testing.T) {
	t.Parallel()
	s := startWithStore(t)
	s.upload(datedRecords(t, "02-28", "03-01", "02-27", "04-01", "03-31"))
	s.upload(strings.Repeat(datedRecords(t, "05-01"), 2000))
	s.upload(datedRecords(t, "06-01", "03-02", "06-02"))
	s.does(datedRecords(t, "03-03", "07-01"), "produce", "t", "--input", "json")
	for flags, want := range map[string]string{
		marchFlags:                          "03-01 03-31 03-02 03-03",
		marchFlags + " --search 03-0":       "03-01 03-02 03-03",
		marchFlags + " --assume-ordered":    "03-01 02-27",
		"--until 2026-03-01":                "02-28 02-27",
		"--until 2026-04-01 --last 3":       "03-31 03-02 03-03",
		"--offset 2026-06-01 --until now":   "06-01 06-02 07-01",
		"--offset 2026-06-02 --exit-at-end": "06-02 07-01",
		"--offset 2026-03-01 --until 4":     "03-01 04-01",
		"--offset 2026-06-02 --count 2":     "06-02 03-03",
		"--offset now --exit-at-end":        "",
	} {
		got, said := s.dates(flags)
		require.Equal(t, want, got, flags)
		require.Empty(t, said, "%s: the object of May is skipped", flags)
	}

	s.does(strings.Repeat(datedRecords(t, "08-01"), 999), "produce", "t", "--input", "json")
	s.does(datedRecords(t, "02-01"), "produce", "t", "--input", "json") // the leader cannot rule out the segment now
	_, said := s.dates(marchFlags)
	require.Contains(t, said, "reading up to 1009 records")
	require.Contains(t, said, "--assume-ordered")

	writer, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.TransactionalID("w"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(t, err)
	defer writer.Close()
	require.NoError(t, writer.BeginTransaction())
	require.NoError(t, writer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	s.does(datedRecords(t, "08-02"), "produce", "t", "--input", "json")
	got, said := s.dates(marchFlags)
	require.Equal(t, "03-01 03-31 03-02 03-03", got)
	require.NotContains(t, said, "transaction", "it hides no record of the range")
	s.does(datedRecords(t, "03-04"), "produce", "t", "--input", "json")
	// On a busy machine, an earlier request can use up the timeout.
	kit.Eventually(t, time.Minute, "the command says that records are missing", func() bool {
		return strings.Contains(s.line(1, "consume t %s --timeout 4s", marchFlags), "the output is incomplete")
	})
}

func TestTimestampBoundsSurviveThePreviousRelease(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	s := startWithStore(t)
	s.upload(datedRecords(t, "03-01"))
	s.upload(strings.Repeat(datedRecords(t, "05-01"), 2000))
	s.upload(datedRecords(t, "06-01", "03-02"))
	require.Zero(t, s.Stop())

	s.Build = previous
	s.MustStart()
	s.upload(datedRecords(t, "07-01", "03-03"))
	s.line(0, "tier verify")
	got, said := s.dates(marchFlags)
	require.Equal(t, "03-01 03-02 03-03", got)
	require.Empty(t, said, "the previous release skips the object of May too")
	require.Zero(t, s.Stop())

	s.Build = ""
	s.MustStart()
	s.line(0, "tier verify")
	got, said = s.dates(marchFlags)
	require.Equal(t, "03-01 03-02 03-03", got)
	require.Empty(t, said, "the object of May is skipped")
}
