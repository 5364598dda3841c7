package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/usage"
	"strandline/internal/chans"
	"strandline/internal/textfile"
	"strandline/schema/serde"
	"strandline/table/columns"
	"strandline/table/copier"
	"strandline/table/rules"
)

// baseHeapLimitBytes is the soft limit of the heap, unless GOMEMLIMIT sets another. Each further table adds
// heapBytesPerExtraTable.
const baseHeapLimitBytes, heapBytesPerExtraTable = 384 << 20, 24 << 20

type runFlags struct {
	copier.Config
	schema, metrics  string
	dropBefore       string
	retention        time.Duration
	noMaintenance    bool
	latest, debezium bool
}

func newRunCommand(c *client.Flags, where *warehouseFlags) *cobra.Command {
	r := &runFlags{Config: copier.Config{Flags: c}}
	cmd := &cobra.Command{
		Use:   "run TOPIC...",
		Short: "Copy each committed record into a row of its topic's table, exactly once",
		Long: `Copy each committed record into a row of its topic's table, exactly once.

A new table starts at the beginning of the topic. The table holds the position, so a later
run continues there. The command waits through outages, and for a topic that does not exist
yet. With --exit-at-end, it waits only through outages, and for --timeout.

With --latest, the table has one row for each key, and none for a deleted key. Each commit
rewrites the files that have a changed key. --debezium does the same with Debezium's change
events. Flags apply to all topics of the command. A table remembers --latest, --debezium,
--schema and --placeholder, so later runs need not repeat them.

--debezium reads envelopes and flattened events (ExtractNewRecordState). For JSON without a
schema, --schema describes the row as it is sent: dates are integers, and decimals are base64
strings unless the connector has decimal.handling.mode=string.

To repair a Debezium table that has stopped at a gap or missed a TRUNCATE, note the time, have
Debezium take a snapshot of the whole source table, and wait for its end. Then run with
--drop-before TIME, first with --dry-run. The table stores the repair, so repeating the flag
changes nothing.`,
		Example: `  strandline table run orders --warehouse ./tables --schema orders.schema.json --exit-at-end
  strandline table run orders clicks --warehouse s3://lake/tables --interval 1m
  strandline table run customers --warehouse ./tables --latest
  strandline table run shop.public.orders --warehouse ./tables --debezium
  strandline table run shop.public.orders --warehouse ./tables --drop-before 2027-01-02T09:30:00Z --dry-run`,
		Args: cobra.MatchAll(topicArgs, where.checkNames),
		RunE: func(cmd *cobra.Command, topics []string) error {
			if cmd.Flags().Changed("drop-before") && r.dropBefore == "" {
				return usage.Errorf("--drop-before is empty; want a time, as in 2027-01-02T09:30:00Z")
			}
			if _, err := columns.ParsePlaceholder(r.Placeholder); err != nil && cmd.Flags().Changed("placeholder") {
				return usage.Errorf("--placeholder %q: %w", r.Placeholder, err)
			}
			return r.run(cmd.Context(), where, topics)
		},
	}
	f := cmd.Flags()
	usage.DurationVar(f, &r.Interval, "interval", 5*time.Minute,
		"longest time between commits; 512 MiB of records also commits, or with --latest a million changed keys")
	f.StringVar(&r.schema, "schema", "",
		"`FILE` with a JSON Schema that gives columns to plain JSON; the table remembers the latest, up to 64 KiB")
	f.StringVar(&r.PartitionColumn, "partition-column", "",
		"`NAME` of the column with the Kafka partition; renames it in an existing table (default for a new table: "+
			columns.Partition+")")
	f.StringVar(&r.GroupSuffix, "group-suffix", "",
		"show the lag in the group strandline-table-TOPIC:`NAME`, for a further table of a topic; needs Read on that group")
	f.BoolVar(&r.ExitAtEnd, "exit-at-end", false, "exit once the table has the records that the topic had at the start")
	usage.DurationVar(f, &r.retention, "retention", 0,
		"drop whole days that are older than this, such as 90d (default: keep every day)")
	f.BoolVar(&r.latest, "latest", false,
		"keep one row for each key, and none for a deleted key; an existing table cannot be converted")
	f.BoolVar(
		&r.debezium,
		"debezium",
		false,
		"as --latest, for Debezium's change events: the columns are the source table's, which --schema describes for plain JSON",
	)
	f.StringVar(
		&r.Placeholder,
		"placeholder",
		"",
		"with --debezium, the connector's unavailable.value.placeholder, as `TEXT` or hex:DIGITS; such a value becomes null with _error, as the default one does",
	)
	f.BoolVar(&r.KeepHistory, "keep-history", false,
		"copy a compacted topic, though the table keeps values that the topic erases")
	f.BoolVar(&r.AcceptGap, "accept-gap", false,
		"go on where the topic does not continue the table, and record the gap in the table")
	f.StringVar(
		&r.dropBefore,
		"drop-before",
		"",
		"repair a Debezium table: read the snapshot that began after this `TIME`, such as 2027-01-02T09:30:00Z, and drop the earlier rows",
	)
	f.BoolVar(&r.DryRun, "dry-run", false, "with --drop-before, count the rows that stay and that go, and change nothing")
	f.BoolVar(&r.noMaintenance, "no-maintenance", false,
		"leave merging, expiry and the deletion of files to the catalog or another engine")
	f.StringVar(&r.metrics, "metrics", "", "serve Prometheus metrics at this `HOST:PORT`, under /metrics")
	c.AddRegistryFlag(cmd)
	return cmd
}

func (r *runFlags) mode() rules.Mode {
	switch {
	case r.debezium:
		return rules.Debezium
	case r.latest:
		return rules.Latest
	}
	return rules.History
}

func (r *runFlags) prepare(ctx context.Context, where *warehouseFlags) (err error) {
	switch mode := r.mode(); {
	case mode.KeepsLatest() && r.KeepHistory:
		return usage.Errorf("%s keeps no history; leave out one of %[1]s and --keep-history", mode.Flag())
	case mode.KeepsLatest() && r.retention > 0:
		return usage.Errorf("%s keeps a row until its key changes; leave out one of %[1]s and --retention", mode.Flag())
	case r.Interval <= 0:
		return usage.Errorf("--interval %s: want a time above zero, as in 1m", r.Interval)
	case r.retention > 0 && r.noMaintenance:
		return usage.Errorf("--retention is a part of maintenance; leave out one of --retention and --no-maintenance")
	case r.DryRun && r.dropBefore == "":
		return usage.Errorf("--dry-run needs --drop-before")
	}
	r.ExitAtEnd = r.ExitAtEnd || r.DryRun
	if r.dropBefore != "" {
		if r.DropBefore, err = parsePastTime(r.dropBefore, time.Now()); err != nil {
			return usage.Errorf("--drop-before %q: %w", r.dropBefore, err)
		}
	}
	if err := columns.CheckPartitionName(cmp.Or(r.PartitionColumn, columns.Partition)); err != nil {
		return usage.Errorf("--partition-column %q: %w", r.PartitionColumn, err)
	}
	if r.schema != "" {
		if r.Plain, err = readSchema(r.schema); err != nil {
			return usage.Errorf("--schema %s: %w", output.ShellQuote(r.schema), err)
		}
	}
	registry, err := r.Flags.Registry()
	if err != nil {
		return err
	}
	r.Codec = serde.New(registry)
	if r.Warehouse, err = where.open(ctx, r.Flags, r.DryRun); err == nil {
		r.Warehouse.NoMaintenance, r.Warehouse.Retention = r.noMaintenance, r.retention
		r.Warehouse.Mode = r.mode()
	}
	return err
}

// parsePastTime reads RFC 3339, or a time as PostgreSQL prints it. An age would mean a later time at each start, and a
// time without a zone might lie after the snapshot.
func parsePastTime(text string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z07"} {
		switch t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); {
		case err != nil, t.UnixMilli() <= 0:
		case t.After(now):
			return time.Time{}, errors.New("the time is in the future; want one just before the snapshot began")
		default:
			return t, nil
		}
	}
	return time.Time{}, errors.New("want a date after 1970 with a time and a zone, as in 2027-01-02T09:30:00Z")
}

func readSchema(name string) (copier.PlainSchema, error) {
	text, err := textfile.Read(name)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf(
			"%w; want a file with a JSON Schema, not a subject. Records with a registered schema need no --schema", err)
	}
	if err != nil {
		return copier.PlainSchema{}, err
	}
	return copier.ParsePlainSchema(text)
}

func (r *runFlags) run(ctx context.Context, where *warehouseFlags, topics []string) error {
	if err := r.prepare(ctx, where); err != nil {
		return err
	}
	if store := r.Warehouse.Store; store != nil {
		defer store.Close()
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(baseHeapLimitBytes + heapBytesPerExtraTable*int64(len(topics)-1))
	}
	registry := prometheus.NewRegistry()
	if r.metrics != "" {
		stop, err := serveMetrics(ctx, r.metrics, registry)
		if err != nil {
			return fmt.Errorf("--metrics: %w", err)
		}
		defer stop()
	}
	bar := progress.Start(os.Stderr, "record", 0)
	defer bar.Stop()
	level := slog.LevelInfo
	if r.ExitAtEnd {
		level = slog.LevelWarn
	}
	r.Logger = slog.New(slog.NewTextHandler(bar, &slog.HandlerOptions{Level: level}))
	r.Tables, r.Metrics = len(topics), &copier.Metrics{Registerer: registry}
	r.Keys = &copier.KeyPool{Limit: copier.ChangedKeysMax}

	subject := "table"
	if r.DryRun {
		subject = "dry run"
	}
	var running sync.WaitGroup
	stats, failures := make([]*copier.Stats, len(topics)), make([]error, len(topics))
	for i, topic := range topics {
		one := copier.New(r.Config, topic)
		stats[i] = one.Stats
		running.Go(func() {
			if failures[i] = one.Run(ctx); failures[i] != nil {
				fmt.Fprintf(bar, "strandline: the %s of %s has stopped: %s\n", subject, topic, explainError(failures[i]))
			}
		})
	}
	drawing, stopDrawing := context.WithCancel(ctx)
	go showProgress(drawing, bar, stats)
	running.Wait()
	stopDrawing()
	bar.Stop()
	return r.report(topics, stats, failures)
}

// report prints a line for each table that has not failed.
func (r *runFlags) report(topics []string, stats []*copier.Stats, failures []error) (err error) {
	for i, s := range stats {
		switch {
		case failures[i] != nil:
			err = &usage.ExitError{Code: usage.ExitFailed, Err: errors.New("")} // the reason is printed already
		case r.DryRun:
			err = cmp.Or(err, r.reportDryRun(topics[i], s.Repair.Load()))
		case s.Location.Load() != nil:
			err = cmp.Or(err, r.reportCopy(topics[i], s))
		}
	}
	return err
}

func (r *runFlags) reportDryRun(topic string, count *copier.RepairCount) error {
	line := fmt.Sprintf(
		"%s: %s would stay, and %d would go. Those that stay are the snapshot's and later ones; if the source table has as many, run without --dry-run",
		topic,
		output.Pluralize(count.Stay, "row"),
		count.Go,
	)
	return r.Flags.Print(
		map[string]any{"topic": topic, "dry_run": true, "rows_kept": count.Stay, "rows_dropped": count.Go},
		line,
	)
}

func (r *runFlags) reportCopy(topic string, s *copier.Stats) error {
	location := *s.Location.Load()
	rows, bad := s.Rows.Load(), s.Bad.Load()
	fields := map[string]any{"topic": topic, "location": location, "rows_added": rows, "bad_records_added": bad}
	line := fmt.Sprintf("%s: added %s, %d of them bad, to %s", topic, output.Pluralize(rows, "row"), bad, location)
	if s.KeepsLatest.Load() {
		line = fmt.Sprintf("%s: read %s; apart from any deletions, added or replaced %s, %d of them bad, in %s",
			topic, output.Pluralize(s.Records.Load(), "record"), output.Pluralize(rows, "row"), bad, location)
	}
	if count := s.Repair.Load(); count != nil {
		fields["rows_kept"], fields["rows_dropped"] = count.Stay, count.Go
		line += fmt.Sprintf("\n%s: dropped %s from before the snapshot, and kept %d",
			topic, output.Pluralize(count.Go, "row"), count.Stay)
	}
	return r.Flags.Print(fields, line)
}

// showProgress draws the progress bar of the initial copy. It estimates the remaining bytes from the offsets.
func showProgress(ctx context.Context, bar *progress.Bar, stats []*copier.Stats) {
	for chans.Sleep(ctx, 100*time.Millisecond) {
		var records, bytes, offsets, remaining int64
		done := true
		for _, s := range stats {
			left := s.Remaining.Load()
			records = records + s.Records.Load()
			bytes = bytes + s.Bytes.Load()
			offsets = offsets + s.Offsets.Load()
			remaining = remaining + max(left, 0)
			done = done && left == 0
		}
		if done {
			bar.Stop()
			return
		}
		bar.Items.Store(records)
		bar.Bytes.Store(bytes)
		bar.Total.Store(int64(float64(bytes) * float64(offsets+remaining) / float64(max(offsets, 1))))
	}
}

func serveMetrics(ctx context.Context, address string, registry *prometheus.Registry) (stop func() error, _ error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: routes, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	return server.Close, nil
}
