package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/integration/kit"
	"strandline/table/columns"
	"strandline/table/copier"
	"strandline/table/rules"
	"strandline/table/warehouse"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
	"strandline/tiering/objstore/faultstore"
)

func openDirectory(t testing.TB) objstore.Store {
	store, err := drivers.Open(t.Context(), drivers.Config{URL: "file://" + t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// hand commits to a table without a broker.
type hand struct {
	*warehouse.Table
	t       testing.TB
	records []*kgo.Record
}

func newHand(t testing.TB, w *warehouse.Warehouse, start rules.Position) *hand {
	h := &hand{Table: w.Table("events"), t: t}
	if h.Load(t.Context()) != nil {
		require.NoError(t, h.Create(t.Context(), start))
		require.NoError(t, h.Load(t.Context()))
	}
	return h
}

// append commits one row at the position that the hand has loaded.
func (h *hand) append(at time.Time) error {
	to := h.Position().WithPartitions(0)
	record := &kgo.Record{
		Offset:    to.Offsets[0],
		Timestamp: at.Truncate(time.Millisecond),
		Value:     fmt.Append(nil, to.Offsets[0]),
	}
	to.Offsets[0]++
	rows, err := columns.NewRows(h.Layout())
	require.NoError(h.t, err)
	_ = rows.Add(record, columns.EncodedValue{})
	file := h.NewFile(rules.DayOf(at.UnixMilli()), h.Schema())
	require.NoError(h.t, file.Write(rows.TakeBatch()))
	uploaded, err := h.Upload(h.t.Context(), file)
	require.NoError(h.t, err)
	h.records = append(h.records, record)
	return h.Append(h.t.Context(), []iceberg.DataFile{uploaded}, to, nil)
}

func (h *hand) commit(at time.Time) {
	require.NoError(h.t, h.append(at))
	h.maintain()
}

func (h *hand) maintain() warehouse.Summary {
	for tidy := false; !tidy; {
		require.NoError(h.t, h.Load(h.t.Context()))
		require.NoError(h.t, h.Expire(h.t.Context(), time.Now()))
		var err error
		tidy, err = h.Maintain(h.t.Context())
		require.NoError(h.t, err)
	}
	summary, err := h.Summarize(h.t.Context())
	require.NoError(h.t, err)
	return summary
}

var (
	origin    = rules.StartPosition("id", []int64{0})
	yesterday = time.Now().AddDate(0, 0, -1)
)

func TestTheTableStaysInOrder(t *testing.T) {
	t.Parallel()
	store := openDirectory(t)
	w := &warehouse.Warehouse{Store: store}
	h := newHand(t, w, origin)
	h.commit(yesterday.AddDate(0, 0, -10))
	paused := newHand(t, w, origin)
	for range size(70, 1000) {
		h.commit(yesterday)
	}
	summary := h.maintain()
	dir := strings.TrimPrefix(h.Location(), "file://")
	metadata, err := os.Stat(strings.TrimPrefix(summary.MetadataURL, "file://"))
	require.NoError(t, err)
	t.Logf("%d rows in %d files; %d snapshots in %d bytes of metadata",
		summary.Rows, summary.Files, summary.Snapshots, metadata.Size())
	require.LessOrEqual(t, summary.Files, int64(10))
	require.Less(t, metadata.Size(), int64(1e6))
	require.LessOrEqual(t, len(kit.Files(t, dir, ".metadata.json")), 60)

	t.Log("a paused writer creates a version that was pruned, and learns that it does not count")
	require.NoError(t, paused.append(yesterday))
	require.NoError(t, paused.Load(t.Context()))
	require.Equal(t, h.Position(), paused.Position())

	t.Log("only old files that no snapshot has are deleted")
	require.NoError(t, os.WriteFile(dir+"/data/notes.txt", nil, 0o600))
	sweep := func() int {
		newHand(t, w, origin).maintain()
		return len(kit.Files(t, dir, ".parquet"))
	}
	before := len(kit.Files(t, dir, ".parquet"))
	require.Equal(t, before, sweep())
	require.NoError(t, filepath.Walk(dir, func(name string, _ os.FileInfo, _ error) error {
		return os.Chtimes(name, time.Time{}, time.Now().Add(-rules.OrphanFileMinAge-time.Hour))
	}))
	require.Less(t, sweep(), before)
	require.FileExists(t, dir+"/data/notes.txt")

	w.Retention = 5 * 24 * time.Hour
	h.maintain()
	(&site{t: t}).requireExactly(h.Location(), h.records[1:])
}

// table/rules T4: the Iceberg library would repeat a stale writer's commit if the table asks for retries.
func TestAStaleCommitIsNeverRepeated(t *testing.T) {
	t.Parallel()
	w := &warehouse.Warehouse{Store: openDirectory(t)}
	name := strings.TrimPrefix(newHand(t, w, origin).maintain().MetadataURL, "file://")
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	retrying := strings.Replace(string(text), `"properties":{`, `"properties":{"`+table.CommitNumRetriesKey+`":"4",`, 1)
	require.NotEqual(t, string(text), retrying)
	require.NoError(t, os.WriteFile(name, []byte(retrying), 0o600))
	first, stale := newHand(t, w, origin), newHand(t, w, origin)
	first.commit(yesterday)
	require.ErrorIs(t, stale.append(yesterday), warehouse.ErrConflict)
	require.Equal(t, int64(1), stale.maintain().Rows)
}

// nextVersion is the catalog of another engine, which commits to a folder.
type nextVersion struct {
	table.CatalogIO
	base *table.Table
}

func (n nextVersion) CommitTable(
	_ context.Context, _ table.Identifier, _ []table.Requirement, updates []table.Update,
) (table.Metadata, string, error) {
	meta, err := table.UpdateTableMetadata(n.base.Metadata(), updates, "")
	if err != nil {
		return nil, "", err
	}
	number, _ := strconv.Atoi(hint(meta.Location()))
	name := fmt.Sprintf("%s/metadata/v%d.metadata.json", meta.Location(), number+1)
	text, _ := json.Marshal(meta)
	return meta, name, os.WriteFile(strings.TrimPrefix(name, "file://"), text, 0o600)
}

func TestAMergeKeepsDeletedRowsDeleted(t *testing.T) {
	t.Parallel()
	h := newHand(t, &warehouse.Warehouse{Store: openDirectory(t)}, origin)
	for range 6 { // a merge makes a file of several rows
		h.commit(yesterday)
	}
	name := h.maintain().MetadataURL
	base, err := table.NewFromLocation(t.Context(), nil, name, iceio.LoadFSFunc(nil, name), nil)
	require.NoError(t, err)
	txn := table.New(nil, base.Metadata(), name, iceio.LoadFSFunc(nil, name), nextVersion{base: base}).NewTransaction()
	require.NoError(t, txn.SetProperties(iceberg.Properties{table.WriteDeleteModeKey: table.WriteModeMergeOnRead}))
	require.NoError(t, txn.Delete(t.Context(), iceberg.EqualTo(iceberg.Reference("_offset"), int64(1)), nil))
	_, err = txn.Commit(t.Context())
	require.NoError(t, err)
	require.Equal(t, int64(5), h.maintain().Rows, "a deleted row does not count, even before a merge removes it")
	for range 4 {
		h.commit(yesterday)
	}
	require.Equal(t, int64(9), h.maintain().Rows)
	require.Equal(t, []int64{0, 2, 3, 4, 5, 6, 7, 8, 9}, offsetsIn(t, h.Location()))
}

// copyInProcess runs a copier to the end of a topic.
func (s *site) copyInProcess(w *warehouse.Warehouse, topic string) error {
	return s.runCopier(s.t.Context(), copier.Config{Warehouse: w}, topic)
}

func (s *site) runCopier(ctx context.Context, config copier.Config, topic string) error {
	config.Flags = new(client.Flags)
	config.Interval = time.Hour
	config.ExitAtEnd = true
	config.Tables = 1
	config.Logger = slog.New(slog.DiscardHandler)
	config.Metrics = &copier.Metrics{Registerer: prometheus.NewRegistry()}
	cmd := &cobra.Command{RunE: func(cmd *cobra.Command, _ []string) error {
		return copier.New(config, topic).Run(cmd.Context())
	}}
	config.Flags.AddTo(cmd)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetArgs([]string{"-b", s.broker.Addr, "--timeout", waitTimeout.String()})
	return cmd.ExecuteContext(ctx)
}

// offsetsIn reads a table with the Iceberg library.
func offsetsIn(t testing.TB, location string) (offsets []int64) {
	ctx := context.Background()
	name := fmt.Sprintf("%s/metadata/v%s.metadata.json", location, hint(location))
	loaded, err := table.NewFromLocation(ctx, nil, name, iceio.LoadFSFunc(nil, name), nil)
	require.NoError(t, err)
	_, batches, err := loaded.Scan(table.WithSelectedFields("_offset"), table.WithArrowBatchSize(1000)).
		ToArrowRecords(ctx)
	require.NoError(t, err)
	for batch, err := range batches {
		require.NoError(t, err)
		offsets = append(offsets, batch.Column(0).(*array.Int64).Int64Values()...)
	}
	slices.Sort(offsets)
	return offsets
}

// Each call to the store fails in turn, before or after its effect. The runs create a table, and
// commit to one that then needs a merge.
func TestEveryCallToTheStoreMayFail(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "events")
	records := numbered("events", 0, 0, 6)
	for _, r := range records {
		r.Timestamp = yesterday
	}
	s.produce(records...)
	first := &warehouse.Warehouse{Store: openDirectory(t)}
	require.NoError(t, s.copyInProcess(first, "events"))
	start := rules.StartPosition(newHand(t, first, origin).Position().TopicID, []int64{0})
	// TestRowsAndPositionAreOneCommit in table/warehouse also fails each call of a commit before its effect.
	afterEffects := []bool{true}
	if kit.AllCases() {
		afterEffects = append(afterEffects, false)
	}
	for _, files := range []int{0, 4} {
		for _, afterEffect := range afterEffects {
			t.Run(fmt.Sprint(files, " files, after the effect: ", afterEffect), func(t *testing.T) {
				t.Parallel()
				for i := 0; ; i++ {
					store := openDirectory(t)
					for range files {
						require.NoError(t, newHand(t, &warehouse.Warehouse{Store: store}, start).append(yesterday))
					}
					faulty := faultstore.New(store, 1)
					injected := faulty.Add(faultstore.Rule{
						From:        i,
						Count:       1,
						Class:       objstore.ErrUnavailable,
						AfterEffect: afterEffect,
					})
					require.NoError(t, s.copyInProcess(&warehouse.Warehouse{Store: faulty}, "events"), "call %d", i)
					require.Equal(t, []int64{0, 1, 2, 3, 4, 5},
						offsetsIn(t, store.Location().String()+"/strandline/events"), "call %d", i)
					if injected() == 0 {
						require.Greater(t, i, 10)
						return
					}
				}
			})
		}
	}
}

// BenchmarkCopy copies a backlog of JSON with a process of its own.
func BenchmarkCopy(b *testing.B) {
	schema := writeFile(b,
		`{"type": "object", "properties": {"id": {"type": "integer"}, "user": {"type": "string"}, "url": {"type": "string"},
		"amount": {"type": "number"}, "paid": {"type": "boolean"}, "agent": {"type": "string"}, "tags": {"type": "array", "items": {"type": "string"}},
		"address": {"type": "object", "properties": {"city": {"type": "string"}, "zip": {"type": "integer"}}}}}`)
	for _, days := range []int{1, 1000} {
		b.Run(fmt.Sprint("days=", days), func(b *testing.B) {
			s := newSite(b, nil)
			s.cli("", "topic", "create", "events", "--partitions", "6")
			random, bytes := rand.New(rand.NewPCG(1, 2)), 0
			for id := 0; bytes < 600_000_000/min(days, 6); id++ {
				value := fmt.Appendf(nil,
					`{"id":%d,"user":"user-%d","url":"https://shop.example/items/%x?from=%x","amount":%.2f,"paid":%t,`+
						`"agent":"Mozilla/5.0 (X11; Linux x86_64) Firefox/%d.0","tags":["t%d","t%d"],"address":{"city":"city-%d","zip":%d}}`,
					id, random.IntN(1e6), random.Uint64(), random.Uint32(), random.Float64()*500, id%3 == 0, random.IntN(40),
					random.IntN(50), random.IntN(50), random.IntN(2000), random.IntN(1e5))
				bytes += len(value)
				s.producer.Produce(b.Context(), &kgo.Record{
					Topic:     "events",
					Partition: int32(id / 1000 % 6),
					Value:     value,
					Timestamp: time.Now().AddDate(0, 0, -random.IntN(days)),
				}, nil)
			}
			require.NoError(b, s.producer.Flush(b.Context()))
			for b.Loop() {
				s.warehouse = "file://" + b.TempDir()
				w := s.start("events", "--schema", schema, "--exit-at-end")
				require.Zero(b, w.end(0))
				used := w.ProcessState
				b.ReportMetric(float64(bytes)/1e6, "MB")
				b.ReportMetric(float64(bytes)/1e6/(used.UserTime()+used.SystemTime()).Seconds(), "MB/CPU-s")
				b.ReportMetric(float64(used.SysUsage().(*syscall.Rusage).Maxrss)/1024, "peak-MiB")
				b.ReportMetric(float64(s.status("events").Files), "files")
			}
		})
	}
}
