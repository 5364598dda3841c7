package integration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/table/copier"
	"strandline/table/rules"
	"strandline/table/warehouse"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

const modelTopic, modelPartitions = "users", 3

// model knows the committed records of a topic, and so the rows of its latest-value table at any position.
type model struct {
	*site
	random  *rand.Rand
	store   objstore.Store
	log     []*kgo.Record
	values  int
	checked map[int64]bool // by snapshot id
	plain   copier.PlainSchema
	kills   atomic.Int64
	lost    atomic.Int64
	aborts  int
	// configure, if set, changes the settings of each writer.
	configure func(*copier.Config)
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{
		site:    newSite(t, map[string]string{"listeners": "PLAINTEXT://" + kit.FreeAddr(t)}),
		random:  rand.New(rand.NewPCG(seed, 0)),
		store:   openDirectory(t),
		checked: map[int64]bool{},
	}
	m.warehouse = m.store.Location().String()
	m.cli("", "topic", "create", modelTopic, "--partitions", fmt.Sprint(modelPartitions))
	var err error
	m.plain, err = copier.ParsePlainSchema(`{"type": "object", "properties": {"v": {"type": "string"}}}`)
	require.NoError(t, err)
	return m
}

// valueRegexp finds a value's mark. A mark is short enough to be whole in a manifest's bounds.
var valueRegexp = regexp.MustCompile(`mark\d+x`)

// write produces some transactions, and aborts a few. The same keys occur in every partition (table/rules U2). Some
// values cannot be decoded (table/rules U7).
func (m *model) write() {
	producer := m.client(kgo.TransactionalID("model"))
	defer producer.Close()
	for range 4 {
		var records []*kgo.Record
		for range 1 + m.random.IntN(8) {
			r := &kgo.Record{
				Topic:     modelTopic,
				Partition: m.random.Int32N(modelPartitions),
				Key:       fmt.Append(nil, "key", m.random.IntN(8)),
			}
			m.values++
			switch kind := m.random.IntN(8); {
			case kind < 5:
				r.Value = fmt.Appendf(nil, `{"v": "mark%dx"}`, m.values)
			case kind < 6:
				r.Value = fmt.Appendf(nil, "mark%dx", m.values)
			}
			records = append(records, r)
		}
		commit := m.random.IntN(4) > 0
		require.NoError(m.t, producer.BeginTransaction())
		require.NoError(m.t, producer.ProduceSync(m.t.Context(), records...).FirstErr())
		require.NoError(m.t, producer.EndTransaction(m.t.Context(), kgo.TransactionEndTry(commit)))
		if commit {
			m.log = append(m.log, records...)
		} else {
			m.aborts++
		}
	}
	// The markers of the last transaction may follow its answer. The next one begins only after them.
	last := &kgo.Record{Topic: modelTopic, Key: []byte("absent")}
	require.NoError(m.t, producer.BeginTransaction())
	require.NoError(m.t, producer.ProduceSync(m.t.Context(), last).FirstErr())
	require.NoError(m.t, producer.EndTransaction(m.t.Context(), kgo.TryAbort))
}

// rowsBefore returns the rows for the records before the offsets, or for all records.
func (m *model) rowsBefore(offsets []int64) []string {
	rows := map[string]string{}
	for _, r := range m.log {
		key := fmt.Sprint(r.Partition, " ", string(r.Key))
		switch {
		case offsets != nil && r.Offset >= offsets[r.Partition]:
		case r.Value == nil:
			delete(rows, key)
		default:
			rows[key] = fmt.Sprint(key, " ", r.Offset, " ", valueRegexp.FindString(string(r.Value)), " ", r.Value[0] != '{')
		}
	}
	return slices.Sorted(maps.Values(rows))
}

var modelColumns = []string{"_kafka_partition", "_key", "_offset", "v", "_raw", "_error"}

func modelRows(rows []row) (texts []string) {
	for _, r := range rows {
		texts = append(texts, fmt.Sprint(r["_kafka_partition"], " ", r["_key"], " ", r["_offset"], " ",
			valueRegexp.FindString(fmt.Sprint(r["v"], r["_raw"])), " ", r["_error"] != nil))
	}
	slices.Sort(texts)
	return texts
}

// mortalStore ends its writer at one of its calls to Put, before or after the effect. No call succeeds from then on.
type mortalStore struct {
	*faultstore.Store
	putsLeft    atomic.Int64
	afterEffect bool
	kill        func()
}

func (s *mortalStore) Put(
	ctx context.Context, key string, body objstore.Body, o objstore.PutOptions,
) (objstore.Info, error) {
	if s.putsLeft.Add(-1) == 0 {
		if s.afterEffect {
			_, _ = s.Store.Put(ctx, key, body, o)
		}
		s.SetOutage(true)
		s.kill()
	}
	return s.Store.Put(ctx, key, body, o)
}

// newWriter returns a function that copies to the end of the topic. A faulty writer loses answers, and may be killed.
func (m *model) newWriter(faulty, acceptGap bool) func() error {
	ctx, cancel := context.WithCancel(m.t.Context())
	store := &mortalStore{Store: faultstore.New(m.store, m.random.Uint64()), afterEffect: m.random.IntN(2) == 0}
	store.kill = func() { m.kills.Add(1); cancel() }
	lost := func() int { return 0 }
	if faulty {
		store.putsLeft.Store(1 + m.random.Int64N(24))
		lost = store.Add(faultstore.Rule{
			Verb:        objstore.VerbPut,
			Key:         "strandline/" + modelTopic + "/metadata/v*",
			Probability: 0.2,
			Class:       objstore.ErrUnavailable,
			AfterEffect: true,
		})
	}
	config := copier.Config{
		Warehouse: &warehouse.Warehouse{Store: store, Mode: rules.Latest},
		Plain:     m.plain,
		AcceptGap: acceptGap,
		Keys:      &copier.KeyPool{Limit: 1 + m.random.Int64N(12)},
	}
	if m.configure != nil {
		m.configure(&config)
	}
	return func() error {
		defer cancel()
		err := m.runCopier(ctx, config, modelTopic)
		m.lost.Add(int64(lost()))
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
}

func (m *model) runTwoFaultyWriters(acceptGap bool) {
	var both sync.WaitGroup
	failures := make([]error, 2)
	for i := range failures {
		run := m.newWriter(true, acceptGap)
		both.Go(func() { failures[i] = run() })
	}
	both.Wait()
	require.NoError(m.t, errors.Join(failures...))
}

// load returns the table, or nil while there is none. `table status` names the same metadata file, but each start of
// that program costs a third of a second.
func (m *model) load() *table.Table {
	current := (&warehouse.Warehouse{Store: m.store, ReadOnly: true}).Table(modelTopic)
	err := current.Load(m.t.Context())
	if errors.Is(err, warehouse.ErrNoTable) {
		return nil
	}
	require.NoError(m.t, err)
	summary, err := current.Summarize(m.t.Context())
	require.NoError(m.t, err)
	name := summary.MetadataURL
	loaded, err := table.NewFromLocation(m.t.Context(), nil, name, iceio.LoadFSFunc(nil, name), nil)
	require.NoError(m.t, err)
	return loaded
}

// checkSnapshots compares each new snapshot with the model (table/rules U1 and U3). After a cut it checks only
// the current one, because the others may still have records that the log has lost.
func (m *model) checkSnapshots(cut bool) {
	loaded := m.load()
	if loaded == nil {
		return
	}
	require.Equal(m.t, 2, loaded.Metadata().Version())
	for _, snapshot := range loaded.Metadata().Snapshots() {
		text := snapshot.Summary.Properties["strandline.latest-position"]
		old := m.checked[snapshot.SnapshotID]
		m.checked[snapshot.SnapshotID] = true
		if old || text == "" || (cut && snapshot.SnapshotID != loaded.CurrentSnapshot().SnapshotID) {
			continue
		}
		position, err := rules.ParsePosition(text)
		require.NoError(m.t, err)
		manifests, err := snapshot.Manifests(iceio.LocalFS{})
		require.NoError(m.t, err)
		for _, manifest := range manifests {
			require.Equal(m.t, iceberg.ManifestContentData, manifest.ManifestContent())
		}
		_, batches, err := loaded.Scan(table.WithSnapshotID(snapshot.SnapshotID), table.WithArrowBatchSize(100)).
			ToArrowRecords(m.t.Context())
		require.NoError(m.t, err)
		var rows []row
		for batch, err := range batches {
			require.NoError(m.t, err)
			for i := range int(batch.NumRows()) {
				r := row{}
				for j, column := range batch.Columns() {
					if bytes, binary := column.(*array.Binary); binary {
						r[batch.ColumnName(j)] = string(bytes.Value(i))
					} else if column.IsValid(i) {
						r[batch.ColumnName(j)] = strings.Clone(column.ValueStr(i))
					}
				}
				rows = append(rows, r)
			}
		}
		require.Equal(m.t, m.rowsBefore(position.Offsets), modelRows(rows), "at the offsets %v", position.Offsets)
	}
}

// cut gives the table records that restored disks then remove from the log. Other records take their offsets.
func (m *model) cut() {
	kept := len(m.log)
	m.loseWrites(func() {
		m.write()
		require.NoError(m.t, m.newWriter(false, false)())
		m.checkSnapshots(false)
	})
	m.log = m.log[:kept]
	m.write()
	require.ErrorContains(m.t, m.newWriter(false, false)(), "was cut")
	m.runTwoFaultyWriters(true)
	require.NoError(m.t, m.newWriter(false, true)())
	m.checkSnapshots(true)
}

// marksInStore returns the marks in all files of the table: in the rows of Parquet files, in the bounds of manifests,
// and in the bytes of any file.
func marksInStore(t testing.TB, location string) []string {
	var text strings.Builder
	err := filepath.WalkDir(strings.TrimPrefix(location, "file://"), func(name string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		text.Write(content)
		in := strings.NewReader(string(content))
		switch {
		case strings.HasSuffix(name, ".parquet"):
			rows, err := pqarrow.ReadTable(t.Context(), in, nil, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
			require.NoError(t, err)
			for i := range int(rows.NumCols()) {
				fmt.Fprint(&text, rows.Column(i).Data().Chunks())
			}
		case regexp.MustCompile(`-m\d+\.avro$`).MatchString(name):
			entries, err := iceberg.ReadManifest(
				iceberg.NewManifestFile(2, name, 0, 0, 1).SequenceNum(1, 1).Build(),
				in,
				false,
			)
			require.NoError(t, err)
			for _, e := range entries {
				fmt.Fprintf(&text, "%s %s", slices.Collect(maps.Values(e.DataFile().LowerBoundValues())),
					slices.Collect(maps.Values(e.DataFile().UpperBoundValues())))
			}
		}
		return nil
	})
	require.NoError(t, err)
	return marksIn(text.String())
}

func marksIn(text string) []string {
	return slices.Compact(slices.Sorted(slices.Values(valueRegexp.FindAllString(text, -1))))
}

// expire does the maintenance that is due two hours from now. With sweep, all files are 26 hours old.
func expire(t testing.TB, store objstore.Store, topic string, sweep bool) {
	tbl := (&warehouse.Warehouse{Store: store}).Table(topic)
	require.NoError(t, tbl.Load(t.Context()))
	if sweep {
		require.NoError(t, filepath.Walk(strings.TrimPrefix(tbl.Location(), "file://"),
			func(name string, _ os.FileInfo, _ error) error {
				return os.Chtimes(name, time.Time{}, time.Now().Add(-26*time.Hour))
			}))
	}
	require.NoError(t, tbl.Expire(t.Context(), time.Now().Add(2*time.Hour)))
	for tidy := !sweep; !tidy; {
		var err error
		tidy, err = tbl.Maintain(t.Context())
		require.NoError(t, errors.Join(err, tbl.Load(t.Context())))
	}
}

// requireOnlyLiveValues checks table/rules U6.
func (m *model) requireOnlyLiveValues() {
	m.t.Helper()
	require.Equal(m.t, marksIn(fmt.Sprint(m.rowsBefore(nil))), marksInStore(m.t, m.location(modelTopic)))
}

// play takes the table through faults, and leaves it at the end of the topic.
func (m *model) play(rounds int) {
	for round := range rounds {
		if round%6 == 3 {
			m.cut()
		}
		m.write()
		m.runTwoFaultyWriters(false)
		m.checkSnapshots(false)
	}
	require.NoError(m.t, m.newWriter(false, false)())
	m.checkSnapshots(false)
}

func TestLatestValuesFollowTheModel(t *testing.T) {
	t.Parallel()
	for _, seed := range modelSeeds(t, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newModel(t, seed)
			m.play(size(8, 24))
			location := m.location(modelTopic)
			require.Equal(t, m.rowsBefore(nil), modelRows(m.read(location, modelColumns...)))
			expire(t, m.store, modelTopic, true)
			m.requireOnlyLiveValues()

			t.Log("another engine writes the files, and then the values go without a sweep")
			m.engines(nil, "rewrite", location)
			expire(t, m.store, modelTopic, true)
			m.write()
			require.NoError(t, m.newWriter(false, false)())
			m.checkSnapshots(false)
			require.Equal(t, m.rowsBefore(nil), modelRows(m.read(location, modelColumns...)), "table/rules U4")
			expire(t, m.store, modelTopic, false)
			m.requireOnlyLiveValues()

			t.Logf("%d records, %d aborts, %d kills, %d lost answers, %d snapshots",
				len(m.log), m.aborts, m.kills.Load(), m.lost.Load(), len(m.checked))
			require.NotContains(t, []int64{int64(m.aborts), m.kills.Load(), m.lost.Load()}, int64(0))
		})
	}
}

// Spark also partitions the table in its own way, deletes rows, and rolls back.
func TestSparkOnLatestValues(t *testing.T) {
	kit.OnlyLong(t)
	const name = "lake.strandline." + modelTopic
	m := newModel(t, 100)
	spark := startSpark(t, m.warehouse)
	agree := func() {
		t.Helper()
		require.Equal(t, m.rowsBefore(nil), modelRows(spark.sql(t,
			"SELECT _kafka_partition, string(_key) AS _key, _offset, v, string(_raw) AS _raw, _error FROM %s", name)))
		require.Equal(t, m.rowsBefore(nil), modelRows(m.read(m.location(modelTopic), modelColumns...)))
	}
	advance := func() {
		t.Helper()
		m.write()
		require.NoError(t, m.newWriter(false, false)())
		agree()
	}
	m.play(6)
	agree()

	spark.sql(t, "ALTER TABLE %s ADD PARTITION FIELD bucket(4, _key)", name)
	spark.sql(t, "ALTER TABLE %s ADD PARTITION FIELD days(_timestamp)", name)
	spark.sql(
		t,
		"CALL lake.system.rewrite_data_files(table => 'strandline.users', options => map('rewrite-all', 'true'))",
	)
	advance()

	for i, mode := range []string{"merge-on-read", "copy-on-write"} {
		spark.sql(t, "ALTER TABLE %s SET TBLPROPERTIES ('write.delete.mode' = '%s')", name, mode)
		spark.sql(t, "DELETE FROM %s WHERE string(_key) = 'key%d'", name, i)
		m.log = slices.DeleteFunc(m.log, func(r *kgo.Record) bool { return string(r.Key) == fmt.Sprint("key", i) })
		agree()
		advance()
	}

	earlier := m.load().CurrentSnapshot().SnapshotID
	advance()
	spark.sql(t, "CALL lake.system.rollback_to_snapshot('strandline.users', %d)", earlier)
	advance()
	expire(t, m.store, modelTopic, true)
	m.requireOnlyLiveValues()
	agree()
}
