package integration

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/table/copier"
	"strandline/table/rules"
)

// connector writes what Debezium and Connect's JsonConverter would. Its clock began an hour ago.
type connector struct {
	*site
	topic      string
	partitions int
	keyType    string
	flattened  bool
	// Beside id, each row has one column with this name, type and value.
	column, columnType, value string
	clock                     time.Time
}

func (s *site) newConnector(topic string) *connector {
	s.cli("", "topic", "create", topic)
	return s.connectorOf(topic)
}

func (s *site) connectorOf(topic string) *connector {
	return &connector{s, topic, 1, "int32", false, "city", "string", `"Oslo"`, time.Now().Add(-time.Hour)}
}

func (c *connector) send(op string, ids ...int) {
	c.t.Helper()
	c.clock = c.clock.Add(time.Second)
	var records []*kgo.Record
	for _, id := range ids {
		schema := fmt.Sprintf(`"type":"struct","fields":[{"field":"id","type":"int64"},{"field":%q,"type":%q}]`,
			c.column, c.columnType)
		payload := fmt.Sprintf(`{"id":%d,%q:%s}`, id, c.column, c.value)
		if op == "d" {
			payload = "null"
		}
		if !c.flattened {
			schema = `"type":"struct","fields":[{"field":"after",` + schema + `}]`
			payload = fmt.Sprintf(`{"after":%s,"op":%q}`, payload, op)
		}
		records = append(records, &kgo.Record{
			Topic:     c.topic,
			Partition: int32(id % c.partitions),
			Timestamp: c.clock,
			Key:       fmt.Appendf(nil, `{"schema":{"type":%q},"payload":%d}`, c.keyType, id),
			Value:     fmt.Appendf(nil, `{"schema":{%s},"payload":%s}`, schema, payload),
		})
	}
	c.produce(records...)
}

// snapshot sends the rows, and returns the flag that drops all earlier ones.
func (c *connector) snapshot(ids ...int) string {
	c.send("r", ids...)
	return "--drop-before=" + c.clock.Format(time.RFC3339Nano)
}

func (c *connector) addPartition() {
	c.partitions++
	c.cli("", "topic", "alter", c.topic, "--partitions", fmt.Sprint(c.partitions))
	c.producer = c.client()
}

func (c *connector) trim(before int) {
	c.cli("", "topic", "trim", c.topic, "--before", fmt.Sprint(before), "--execute")
}

// run copies to the end, and returns the writer's log.
func (c *connector) run(code int, flags ...string) string {
	c.t.Helper()
	return c.fails(code, append([]string{"run", c.topic, "--debezium", "--exit-at-end"}, flags...)...)
}

func (c *connector) statusText() string { return c.cli("", c.args([]string{"status", c.topic})...) }

func (c *connector) requireIDs(want ...int) {
	c.t.Helper()
	var got []string
	for _, r := range c.read(c.location(c.topic)) {
		got = append(got, fmt.Sprint(r["id"]))
	}
	require.ElementsMatch(c.t, strings.Fields(strings.Trim(fmt.Sprint(want), "[]")), got)
}

// The short form takes one kind of gap.
func TestOneRepairMendsEachGap(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	truncate := func(c *connector) {
		c.produce(&kgo.Record{Topic: c.topic, Timestamp: c.clock, Value: []byte(`{"op":"t"}`)})
	}
	for topic, fault := range map[string]struct {
		cause func(*connector)
		stop  string
		gone  int
	}{
		"expired":   {func(c *connector) { c.send("d", 3, 4); c.trim(5) }, "offsets 4 to 4", 2},
		"key":       {func(c *connector) { c.keyType = "int64"; c.send("d", 3) }, "another form", 4},
		"partition": {(*connector).addPartition, "new partition 1", 3},
		"transform": {func(c *connector) { c.flattened = true; c.send("u", 1) }, "they are flattened", 2},
		"truncate":  {truncate, "was truncated", 2},
		"missed":    {func(*connector) {}, "", 2},
	} {
		if topic != "key" && !kit.Long() {
			continue
		}
		t.Log(topic)
		c := s.newConnector(topic)
		c.send("r", 1, 2, 3, 4)
		require.Empty(t, c.run(0))
		fault.cause(c)
		flag := c.snapshot(1, 2, 5)
		c.send("c", 6)
		c.send("d", 5)
		if fault.stop == "" {
			c.run(0)
		} else {
			require.Regexp(t, fault.stop+".*--drop-before", c.run(1))
			require.Regexp(t, fault.stop+".*--drop-before", s.status(topic).Stopped)
		}

		version := hint(s.location(topic))
		require.Contains(
			t,
			s.copyAll(topic, flag, "--dry-run"),
			fmt.Sprintf("3 rows would stay, and %d would go", fault.gone),
		)
		require.Equal(t, version, hint(s.location(topic)))
		require.Regexp(t, fmt.Sprintf("dropped %d rows .* kept 3", fault.gone), s.copyAll(topic, flag))
		require.NotRegexp(t, "stopped|warning", c.statusText())
		c.send("d", 2)
		require.NotContains(t, s.copyAll(topic, flag), "dropped")
		c.requireIDs(1, 6)

		c.keyType = "int16"
		c.send("d", 1)
		require.Contains(t, c.run(1, flag), "another form", "the flag passes no later gap")
	}
}

func TestARepairOfACompactedTopic(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	s := newSite(t, map[string]string{"log.initial.task.delay.ms": "100", "log.cleaner.backoff.ms": "100"})
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200",
		"--config", "delete.retention.ms=100")
	c := s.connectorOf("users")
	fallBehind := func() {
		for _, c.value = range []string{`"replaced"`, `"Oslo"`} {
			c.send("u", 1)
		}
		s.awaitLog("users", "replaced", false)
		require.Regexp(t, "tombstone.*--drop-before", c.run(1))
	}
	c.send("r", 1, 2, 3)
	c.run(0)
	fallBehind()
	c.run(0, c.snapshot(1, 2))
	c.requireIDs(1, 2)

	t.Log("reading the log again does not bring the dropped row back")
	fallBehind()
	require.Contains(t, c.run(0, "--accept-gap"), "reads those records again")
	c.requireIDs(1, 2)
}

func TestANewTableSaysWhatItLacks(t *testing.T) {
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	c.send("r", 1, 2, 3)
	c.trim(2)
	require.Regexp(t, "offsets 0 to 1 .*--drop-before", c.run(1))
	c.run(0, "--accept-gap")
	require.Contains(t, c.status("users").Warning, "--drop-before")
	c.run(0, c.snapshot(1, 2, 3))
	require.NotRegexp(t, "gap|warning", c.statusText())

	c.flags = []string{"--table", "latest"}
	log := c.fails(0, "run", "users", "--latest", "--exit-at-end")
	require.Contains(t, log, "the new table lacks each key")
	require.Contains(t, log, "Connect's wrapper")
	require.Regexp(t, "offsets 0 to 1 .*\nwarning .*has no row", c.statusText())
	require.Contains(t, c.fails(1, "run", "users", c.snapshot(1), "--exit-at-end"), "created with --debezium")
}

func TestRecordsThatExpiredBeforeAStopAreNoPartOfALaterSnapshot(t *testing.T) {
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	c.send("r", 1, 2)
	c.trim(2)
	c.run(1)
	c.clock = time.Now().Add(-time.Second)
	require.Empty(t, c.run(0, c.snapshot(1, 2)))
	got := c.status("users")
	require.Equal(t, []any{2, "", ""}, []any{got.Rows, got.Warning, got.Stopped})
}

func TestANewTableNoticesEarlierPartitions(t *testing.T) {
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	tooEarly := c.snapshot(1, 2, 3)
	c.addPartition()
	c.send("d", 3)
	for range 2 {
		require.Contains(t, c.run(1), "in another partition too")
	}
	require.Regexp(t, "dropped nothing.*in another partition too", c.run(1, tooEarly))
	c.run(0, "--accept-gap")
	c.send("u", 1)
	c.run(0)
	flag := c.snapshot(1, 2)
	c.run(0, flag)
	c.requireIDs(1, 2)
	require.Contains(t, c.run(0, tooEarly), "has no effect")
	require.Contains(t, c.copyAll("users", "--table", "new", "--debezium", flag, "--dry-run"), "2 rows would stay")
	require.NoDirExists(t, strings.TrimPrefix(c.location("new"), "file://"))
	require.Contains(t, c.copyAll("users", "--table", "new", "--debezium", flag), "kept 2")

	w := c.start("users")
	w.await(t, "copying the topic")
	c.addPartition()
	require.Equal(t, 1, w.end(0))
	require.Contains(t, w.log(), "new partition 2")
}

func TestARepairRefusesToLoseRows(t *testing.T) {
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	c.send("r", 1, 2, 3)
	c.run(0)
	for _, flag := range []string{
		"--drop-before=", "--drop-before=1h", "--drop-before=2020-01-02T03:04:05", "--drop-before=2999-01-01T00:00:00Z", "--dry-run",
	} {
		require.Contains(t, c.run(2, flag), "--drop-before")
	}
	version, flag := hint(c.location("users")), c.snapshot()
	require.Contains(t, c.run(1, flag), "no row would remain")
	c.send("d", 3)
	require.Contains(t, c.run(1, flag, "--dry-run"), "no row would remain")
	c.send("u", 1)
	require.Contains(t, c.run(1, flag), "no record of a snapshot")
	require.Equal(t, version, hint(c.location("users")))

	t.Log("a service has the flag for another of its topics")
	flat := c.newConnector("flat")
	flat.flattened = true
	flat.send("r", 1, 2)
	flat.send("u", 1)
	flat.send("c", 3)
	w := c.start("users", "flat", "--debezium", flag)
	w.await(t, "no record of a snapshot")
	w.await(t, "this topic alone")
	c.awaitRows("flat", 3)
	require.Zero(t, w.end(syscall.SIGTERM))
	require.Contains(t, flat.run(0, flag, "--dry-run"), "add.fields=op")

	t.Log("the log loses a part of a snapshot that the table has read")
	flag = c.snapshot(1, 4, 5)
	c.run(0)
	c.trim(7)
	require.Contains(t, c.copyAll("users", flag, "--dry-run"), "3 rows would stay, and 1 would go")
	require.Empty(t, c.run(0, flag))
	c.requireIDs(1, 4, 5)
	c.flags = []string{"--table", "new"}
	c.run(1)
	require.Contains(t, c.run(0, flag), rules.UnprovenWarning)
	require.Equal(t, rules.UnprovenWarning, c.status("users").Warning)
	c.run(0, c.snapshot(1, 4, 5))
	require.Empty(t, c.status("users").Warning)
	c.flags = nil

	t.Log("a gap follows the time")
	flag = c.snapshot(1)
	c.keyType = "int64"
	c.send("r", 4)
	require.Regexp(t, "dropped nothing.*another form", c.run(1, flag))
	c.requireIDs(1, 4, 5)
}

// Two writers repair one table, lose answers and are killed. The table never lacks a row that the database has kept.
func TestRepairsFollowTheModel(t *testing.T) {
	t.Parallel()
	for _, seed := range modelSeeds(t, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newModel(t, seed)
			c := m.connectorOf(modelTopic)
			c.partitions, c.flattened = modelPartitions, seed%2 == 1
			var dropBefore time.Time
			m.configure = func(config *copier.Config) {
				config.Warehouse.Mode = rules.Debezium
				config.Plain = copier.PlainSchema{}
				config.DropBefore = dropBefore
			}
			database := map[int]bool{0: true}
			change := func() {
				for range 8 {
					if id := 1 + m.random.IntN(12); database[id] {
						c.send("d", id)
						delete(database, id)
					} else {
						c.send("c", id)
						database[id] = true
					}
				}
			}
			c.send("r", 0)
			require.NoError(t, m.newWriter(false, false)())
			for round := range size(4, 12) {
				switch round % 4 {
				case 0:
					c.keyType += "x"
				case 1:
					c.addPartition()
				case 2: // a TRUNCATE that Debezium skips
					database = map[int]bool{0: true}
				case 3:
					m.loseWrites(func() {
						change()
						change()
						require.NoError(t, m.newWriter(false, false)())
					})
				}
				change()
				c.snapshot(slices.Sorted(maps.Keys(database))...)
				dropBefore = c.clock
				change()
				m.runTwoFaultyWriters(false)
				require.True(t, slices.ContainsFunc(m.read(m.location(modelTopic)), func(r row) bool {
					return fmt.Sprint(r["id"]) == "0"
				}))
				require.NoError(t, m.newWriter(false, false)())
				c.requireIDs(slices.Collect(maps.Keys(database))...)
			}
		})
	}
}

// The gate has the rule in TestAlterationsDoNotDependOnTheOrderOfPartitions of table/rules, and the writer's warning in
// TestFlattenedEventsInPlainJSON.
func TestAlteredColumnsAreNamed(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	c.send("r", 1, 2)
	c.run(0)
	c.column = "town"
	c.send("u", 1)
	const renamed = `(?s)lost the column \W+city.*gained the column \W+town.*take a snapshot`
	require.Regexp(t, renamed, c.run(0))
	require.Regexp(t, renamed, c.statusText())
	requireRow(t, `{"id": 2, "city": "Oslo", "town": null}`, c.read(c.location("users"))[0])
	c.snapshot(1, 2)
	require.Empty(t, c.run(0))
	require.NotContains(t, c.statusText(), "warning")

	c.columnType, c.value = "int64", "7"
	c.send("u", 1)
	const retyped = `(?s)town\W+ has another type.*coalesce\(town, town_long\)`
	require.Regexp(t, retyped, c.run(0))
	require.Regexp(t, retyped, c.statusText())
	c.flags = []string{"--table", "new"}
	c.run(0, c.snapshot(1, 2))
	require.NotContains(t, c.statusText(), "warning")
	requireRow(t, `{"town": 7}`, c.read(c.location("new"))[0])
}

func (s *site) metadataFile(topic string) (name, text string) {
	name = strings.TrimPrefix(s.status(topic).Metadata, "file://")
	content, err := os.ReadFile(name)
	require.NoError(s.t, err)
	return name, string(content)
}

func TestATableWaitsForItsTopicAndReadsFlattenedEvents(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	w := s.start("users", "--debezium", "--interval", "100ms")
	w.await(t, "the topic does not exist yet")
	c := s.newConnector("users")
	w.await(t, "copying the topic")
	c.flattened = true
	c.send("r", 1, 2, 3)
	s.awaitRows("users", 3)
	require.Zero(t, w.end(syscall.SIGTERM))
	c.send("d", 2)
	require.Empty(t, c.run(0))
	c.requireIDs(1, 3)
	_, metadata := s.metadataFile("users")
	require.Contains(t, metadata, `"strandline.flattened-position"`)
	require.Contains(t, metadata, `"strandline.mode":"debezium-flattened"`)
	require.NotContains(t, metadata, "strandline.latest-position")
}

func TestATableOfRelease011GoesOn(t *testing.T) {
	t.Parallel()
	c := newSite(t, nil).newConnector("users")
	c.send("r", 1, 2)
	c.run(0)
	// That release's position ends before the field newest.
	name, metadata := c.metadataFile("users")
	old := regexp.MustCompile(`,\\"newest\\":.*?(,\\"snapshot_id|}")`).ReplaceAllString(metadata, "$1")
	require.NotContains(t, old, "key_forms")
	require.NoError(t, os.WriteFile(name, []byte(old), 0o600))

	c.trim(2)
	c.addPartition()
	c.keyType, c.column = "int64", "town"
	c.produce(&kgo.Record{Topic: "users", Timestamp: c.clock})
	c.put("users", "stray=hello")
	c.send("c", 3)
	require.Regexp(t, `gained the column \W+town`, c.run(0))
	c.flattened = true
	c.send("c", 4)
	require.Contains(t, c.run(0), "flattened events need a new table")
	c.keyType = "int32"
	c.send("d", 1)
	require.Contains(t, c.run(1), "another form")
	c.addPartition()
	require.Contains(t, c.run(1), "new partition 2")
}

func TestRegisteredSchemasOfADebeziumTable(t *testing.T) {
	t.Parallel()
	const schema = `{"type": "record", "name": "V", "fields": [{"name": "%s", "type": "string"}]}`
	const value = "=\x00\x00\x00\x00\x01\x02a"
	wrong := "http://" + kit.FreeAddr(t)
	other := newSite(t, map[string]string{"schema.registry.listeners": wrong})
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + kit.FreeAddr(t)})
	s.register("users-value", "avro", fmt.Sprintf(schema, "name"))
	s.register("users-key", "avro", `"int"`)

	t.Log("a key of eight bytes may be a number, or have a schema id")
	numbers := s.newConnector("numbers")
	for _, n := range []uint64{2 << 24, 7, 3 << 24} {
		s.put("numbers", string(binary.BigEndian.AppendUint64(nil, n))+value)
	}
	require.Empty(t, numbers.run(0))
	c := s.newConnector("users")
	s.put("users", "\x00\x00\x00\x00\x02\x80\x80\x01"+value, "\x00\x00\x00\x00\x02\x02"+value)
	require.Empty(t, c.run(0))

	const stop = "may be another registry.*--schema-registry"
	require.Regexp(t, stop, c.run(1, "--schema-registry", wrong))
	other.register("users-value", "avro", fmt.Sprintf(schema, "city"))
	version := hint(s.location("users"))
	require.Regexp(t, stop, c.run(1, "--schema-registry", wrong))
	require.Equal(t, version, hint(s.location("users")), "the same stop is stored once")
	require.Regexp(t, stop, s.status("users").Stopped)
	c.run(0)
	require.Empty(t, s.status("users").Stopped)
	numbers.run(0, "--schema-registry", wrong, "--accept-gap")
	require.Empty(t, numbers.run(0, "--schema-registry", wrong))

	s.put("users", "\x00\x00\x00\x00\x03\x80\x80\x01")
	require.Contains(t, c.run(1), "(schema id 3) than the table's keys (schema id 2)")
}
