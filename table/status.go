package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/table/source"
	"strandline/table/warehouse"
)

// status is one line of `table status -o json`.
type status struct {
	Topic      string             `json:"topic"`
	Location   string             `json:"location"`
	Mode       rules.Mode         `json:"mode,omitempty"`
	Metadata   string             `json:"metadata"`
	Rows       int64              `json:"rows"`
	BadRecords int64              `json:"bad_records"`
	Lag        output.OptionalInt `json:"lag"`
	Files      int64              `json:"files"`
	Bytes      int64              `json:"bytes"`
	Snapshots  int                `json:"snapshots"`
	LastCommit time.Time          `json:"last_commit,omitzero"`
	// CommitMs and RewrittenBytes describe the last commit of records to a latest-value table.
	CommitMs       *int64                 `json:"last_commit_ms,omitempty"`
	RewrittenBytes *int64                 `json:"last_commit_rewritten_bytes,omitempty"`
	Offsets        []int64                `json:"next_offsets"`
	SparkRefuses   []columns.SparkRefusal `json:"spark_refuses,omitempty"`
	// Only a Debezium table has these.
	Altered []rules.Alteration   `json:"altered_columns,omitempty"`
	Split   []columns.SplitField `json:"split_columns,omitempty"`
	Repair  rules.Repair         `json:"repair,omitzero"`
	// Stopped is the reason why copying cannot continue: what the topic shows, or else what a writer has stored.
	Stopped string      `json:"stopped,omitempty"`
	Warning string      `json:"warning,omitempty"`
	Gaps    []rules.Gap `json:"accepted_gaps,omitempty"`
	Secret  string      `json:"secret,omitempty"`
	Query   string      `json:"query"`
	// keys is an SQL comment that says where Secret takes its keys from.
	keys string
}

func newStatusCommand(c *client.Flags, where *warehouseFlags) *cobra.Command {
	return &cobra.Command{
		Use:     "status TOPIC...",
		Short:   "Show a table's rows, lag, bad records and files, why it has stopped, and a query for DuckDB",
		Example: "  strandline table status orders --warehouse s3://lake/tables",
		Args:    cobra.MatchAll(topicArgs, where.checkNames),
		RunE: func(cmd *cobra.Command, topics []string) error {
			w, err := where.open(cmd.Context(), c, true)
			if err != nil {
				return err
			}
			if w.Store != nil {
				defer w.Store.Close()
			}
			for i, topic := range topics {
				s, position, err := where.status(cmd.Context(), w, topic)
				if err != nil {
					return err
				}
				if err := s.compareWithTopic(cmd.Context(), c, position); err != nil {
					c.Notef("warning: the lag of %s is unknown: %s", topic, client.ExplainError(err))
				}
				if err := c.Print(s, strings.Repeat("\n", min(i, 1))+s.String()); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func (wf *warehouseFlags) status(
	ctx context.Context, w *warehouse.Warehouse, topic string,
) (*status, rules.Position, error) {
	table := w.Table(topic)
	defer table.Close()
	err := table.Load(ctx)
	if errors.Is(err, warehouse.ErrNoTable) {
		err = fmt.Errorf(
			"%s has no table of the topic %s named %s.%s; `strandline table run %[2]s` creates it, and both commands take --namespace and --table",
			cmp.Or(wf.catalog, wf.url),
			topic,
			wf.namespace,
			cmp.Or(wf.name, topic),
		)
	}
	gaps, rolledBack := errors.AsType[rules.Gaps](err)
	if err != nil && !rolledBack {
		return nil, rules.Position{}, err
	}
	summary, err := table.Summarize(ctx)
	s := &status{
		Topic:        topic,
		Location:     table.Location(),
		Mode:         table.Mode(),
		Metadata:     summary.MetadataURL,
		Rows:         summary.Rows,
		BadRecords:   summary.Bad,
		Files:        summary.Files,
		Bytes:        summary.Bytes,
		Snapshots:    summary.Snapshots,
		LastCommit:   summary.Committed,
		Offsets:      table.Position().Offsets,
		Gaps:         table.Gaps(),
		SparkRefuses: table.Layout().SparkRefusals(),
		Stopped:      table.StopReason(),
	}
	if s.Mode == rules.Debezium {
		s.Altered = table.Position().Source.Columns.Affecting(summary.OldestMs)
		s.Split = table.Layout().SplitFields()
		s.Repair = table.Position().Source.Repair
	}
	switch {
	case s.Mode == rules.Debezium && len(s.Gaps) > 0:
		s.Warning = "after an accepted gap, the table may differ from its database; to repair it, " + rules.RepairRemedy
	case s.Repair.Unproven:
		s.Warning = rules.UnprovenWarning
	case s.Mode == rules.Latest && rules.Gaps(s.Gaps).Has(rules.Expired, rules.NotCopied):
		s.Warning = "a key whose last record was deleted before the table had it has no row, or an outdated one"
	}
	if cost := table.LastCommitCost(); cost.DurationMs > 0 {
		s.CommitMs, s.RewrittenBytes = &cost.DurationMs, &cost.RewrittenBytes
	}
	if rolledBack {
		s.Stopped = gaps.Stop(s.Mode).Error()
	}
	// A table in a REST catalog has no version hint file, so the query names its current metadata.
	scanned := s.Location
	if w.Catalog != nil {
		scanned = s.Metadata
	}
	s.Query = "SELECT * FROM iceberg_scan(" + quoteSQL(strings.TrimPrefix(scanned, "file://")) + ") LIMIT 10;"
	switch {
	case strings.HasPrefix(s.Location, "s3"):
		s.keys, s.Secret = wf.duckDBSecret()
	case strings.HasPrefix(s.Location, "gs:"):
		s.keys = "-- DuckDB reads Google Cloud Storage with an HMAC key. Fill in yours."
		s.Secret = "CREATE OR REPLACE SECRET (TYPE gcs, KEY_ID '...', SECRET '...');"
	case strings.HasPrefix(s.Location, "abfs"):
		s.keys = "-- DuckDB needs its azure extension, and takes its credentials from Azure's default chain."
		s.Secret = "CREATE OR REPLACE SECRET (TYPE azure, PROVIDER credential_chain);"
	}
	return s, table.Position(), err
}

// duckDBSecret returns a CREATE SECRET statement that lets DuckDB read the bucket with credentials from its own
// environment. If access keys are in use, it names no PROVIDER, so DuckDB reads environment variables and needs no aws
// extension.
func (wf *warehouseFlags) duckDBSecret() (comment, statement string) {
	options := "TYPE s3"
	comment = "-- DuckDB takes its keys from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Set them before it starts."
	if wf.store.AccessKeyID == "" && os.Getenv("AWS_ACCESS_KEY_ID") == "" {
		options += ", PROVIDER credential_chain"
		comment = "-- DuckDB needs its aws extension, and takes its keys from the AWS variables, profile or role."
	}
	if wf.store.Region != "" {
		options += ", REGION " + quoteSQL(wf.store.Region)
	}
	if endpoint, err := url.Parse(wf.store.Endpoint); err == nil && endpoint.Host != "" {
		options += fmt.Sprintf(", ENDPOINT %s, URL_STYLE 'path', USE_SSL %t",
			quoteSQL(endpoint.Host), endpoint.Scheme == "https")
	}
	return comment, "CREATE OR REPLACE SECRET (" + options + ");"
}

func quoteSQL(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// compareWithTopic fills in the table's lag, and any reason why a writer cannot continue.
func (s *status) compareWithTopic(ctx context.Context, c *client.Flags, position rules.Position) error {
	return c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		topic := source.Topic{Conn: conn, Name: s.Topic}
		log, err := topic.State(ctx)
		if err != nil {
			return err
		}
		if gaps := append(position.Gaps(log), position.SourceGaps(len(log.Starts))...); gaps != nil {
			s.Stopped = cmp.Or(gaps.Refusal(s.Mode), gaps.Stop(s.Mode)).Error()
		}
		if log.TopicID == position.TopicID {
			s.Lag = output.IntOf(position.Lag(log.Ends))
		}
		// Ignore errors, so that a user who may not describe the topic's configs still sees the lag.
		if cleanup, _ := topic.Cleanup(ctx); cleanup.Compacted && !s.Mode.KeepsLatest() {
			s.Warning = "the topic is compacted, so a writer without --keep-history stops"
		}
		return nil
	})
}

func (s *status) String() string {
	var b strings.Builder
	line := func(name string, value any) { fmt.Fprintf(&b, "%-13s%v\n", name, value) }
	line("topic", s.Topic)
	line("table", s.Location)
	if s.Mode.KeepsLatest() {
		line("keeps", "one row for each key ("+s.Mode.Flag()+")")
	}
	line("rows", s.Rows)
	line("bad records", s.BadRecords)
	line("lag", s.Lag)
	line("files", fmt.Sprintf("%d (%s)", s.Files, output.SizeText(s.Bytes)))
	if !s.LastCommit.IsZero() {
		line("last commit", s.LastCommit.UTC().Format(time.RFC3339))
	}
	if s.CommitMs != nil {
		line("commit took", time.Duration(*s.CommitMs)*time.Millisecond)
		line("rewritten", output.SizeText(*s.RewrittenBytes))
	}
	before := s.Repair.Time().Format(time.RFC3339Nano)
	if s.Repair.Pending {
		line("warning", "a repair is unfinished; the rows from before "+before+" go once a writer has caught up")
	} else if s.Repair.TimeMs != 0 {
		line("repaired", "has no rows from before "+before)
	}
	for _, gap := range s.Gaps {
		line("accepted gap", gap)
	}
	if s.Stopped != "" {
		line("stopped", s.Stopped)
	}
	if s.Warning != "" {
		line("warning", s.Warning)
	}
	for _, alteration := range s.Altered {
		line("warning", alteration)
	}
	for _, split := range s.Split {
		line("warning", split)
	}
	for _, r := range s.SparkRefuses {
		line("warning", fmt.Sprintf("Spark refuses the column %q, because %s; %s", r.Column, r.Reason, r.Remedy))
	}
	return b.String() + "\n" + strings.TrimSpace("In DuckDB:\n"+strings.TrimSpace(s.keys+"\n"+s.Secret+"\n"+s.Query))
}
