package warehouse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"strandline/table/columns"
	"strandline/table/rules"
	"strandline/tiering/objstore"
)

// DefaultNamespace holds the tables, in the warehouse and in a catalog.
const DefaultNamespace = "strandline"

// The keys of table properties. The position is in snapshot summaries too.
const (
	positionKey          = "strandline.position"
	latestPositionKey    = "strandline.latest-position"
	flattenedPositionKey = "strandline.flattened-position"
	editedProperty       = "strandline.edited"
	stoppedProperty      = "strandline.stopped"
	modeProperty         = "strandline.mode"
	commitCostProperty   = "strandline.last-commit"
	topicNameProperty    = "strandline.topic"
	acceptedGapsProperty = "strandline.gaps"
	usesRegistryProperty = "strandline.registry"
	jsonSchemaProperty   = "strandline.json-schema"
	placeholderProperty  = "strandline.placeholder"
	decimalsProperty     = "strandline.connect-decimals"
	columnLabelsProperty = "strandline.columns"
	recordedGapsMax      = 200
)

var (
	ErrNoTable = errors.New("the table does not exist")
	// ErrReplaced says that a table is no longer the one that was loaded. Open it again.
	ErrReplaced = errors.New("the table was dropped or replaced")
	// ErrConflict says that another commit came first. Load the table and decide again.
	ErrConflict = errors.New("another commit came first")
)

// Warehouse says where tables are, and how they are kept.
type Warehouse struct {
	// Store is nil if the catalog chooses the locations.
	Store objstore.Store
	// Catalog holds the properties of a REST catalog, or is nil.
	Catalog map[string]string
	// OpenStore opens a location that the catalog names and that is outside Store.
	OpenStore func(ctx context.Context, url string) (objstore.Store, error)
	// Timeout bounds a request to the catalog.
	Timeout time.Duration
	// Namespace and Name, if set, replace DefaultNamespace and the name of the topic. In a catalog,
	// dots separate the levels of a namespace.
	Namespace, Name string

	// Mode is that of a new table.
	Mode rules.Mode

	ReadOnly      bool
	NoMaintenance bool
	Retention     time.Duration // 0 keeps every day
}

type catalog interface {
	load(ctx context.Context) (meta table.Metadata, url string, _ error)
	// earlierMetadataURLs returns the URLs of the metadata files before the loaded one, the oldest first.
	earlierMetadataURLs(loaded table.Metadata) []string
	create(ctx context.Context, schema *iceberg.Schema, spec *iceberg.PartitionSpec, properties iceberg.Properties) error
	commit(ctx context.Context, requirements []table.Requirement, updates []table.Update) error
}

// Table is one topic's Iceberg table as of the last Load. Methods that commit are based on that state and do not update
// it. A commit may take effect even if it returns an error, so call Load after each one.
type Table struct {
	warehouse *Warehouse
	topic     string
	catalog   catalog
	files     fileStore

	meta       table.Metadata
	mode       rules.Mode
	layout     *columns.Layout
	metaURL    string
	spec       iceberg.PartitionSpec // that of the writer's files: by day, or unpartitioned in a latest-value table
	position   rules.Position
	positionAt int64                  // the snapshot that is known to have the position, or 0
	manifests  map[string][]fileEntry // the live files of the manifests that were read
	swept      time.Time
}

// Table returns a handle for a topic's table. It makes no request.
func (w *Warehouse) Table(topic string) *Table {
	t := &Table{warehouse: w, topic: topic, files: fileStore{w.Store}}
	namespace, name := cmp.Or(w.Namespace, DefaultNamespace), cmp.Or(w.Name, topic)
	var root, url string
	if w.Store != nil {
		root = w.Store.Location().Key(namespace, name)
		url = t.files.url(root)
	}
	if w.Catalog != nil {
		t.catalog = &restCatalog{
			properties: w.Catalog,
			name:       append(strings.Split(namespace, "."), name),
			location:   url,
			timeout:    w.Timeout,
		}
	} else {
		t.catalog = &folderCatalog{files: t.files, root: root, writes: !w.ReadOnly, prunes: !w.ReadOnly && !w.NoMaintenance}
	}
	return t
}

func (t *Table) Close() {
	if r, ok := t.catalog.(*restCatalog); ok {
		r.close()
	}
	if t.files.Store != t.warehouse.Store {
		_ = t.files.Close()
	}
}

// Create makes the table with the built-in columns. It stores start, so records that expire before the first
// commit count as a gap too. It records any gaps as accepted.
func (t *Table) Create(ctx context.Context, start rules.Position, gaps ...rules.Gap) error {
	schema := columns.InitialSchema()
	timestamp, _ := schema.FindFieldByName(columns.Timestamp)
	spec := iceberg.NewPartitionSpec(iceberg.PartitionField{
		SourceIDs: []int{timestamp.ID},
		FieldID:   iceberg.PartitionDataIDStart,
		Name:      columns.Day,
		Transform: iceberg.DayTransform{},
	})
	mode := t.warehouse.Mode
	properties := iceberg.Properties{
		table.PropertyFormatVersion:          "2",
		table.ParquetCompressionKey:          "zstd",
		positionKeyOf(string(mode)):          start.String(),
		topicNameProperty:                    t.topic,
		table.MetadataPreviousVersionsMaxKey: strconv.Itoa(rules.MetadataVersionsKept - 1),
		table.WriteTargetFileSizeBytesKey:    strconv.FormatInt(mode.TargetFileBytes(), 10),
	}
	if mode.KeepsLatest() {
		spec = iceberg.NewPartitionSpec()
		properties[modeProperty] = string(mode)
	}
	if mode == rules.Debezium {
		properties[decimalsProperty] = "true"
	}
	if len(gaps) > 0 {
		properties[acceptedGapsProperty] = gapsText(gaps)
	}
	if !t.warehouse.NoMaintenance {
		properties[table.MetadataDeleteAfterCommitEnabledKey] = "true"
	}
	return t.catalog.create(ctx, schema, &spec, properties)
}

// Load reads the table's current state. If it returns rules.Gaps, the table is still loaded, but the next commit must
// record those gaps.
func (t *Table) Load(ctx context.Context) error {
	meta, url, err := t.catalog.load(ctx)
	switch {
	case t.meta != nil && (errors.Is(err, ErrNoTable) || (err == nil && meta.TableUUID() != t.meta.TableUUID())):
		return ErrReplaced
	case err != nil:
		return err
	case meta.Version() != 2:
		return rules.Stopf(
			"the table has Iceberg's format version %d, and this writer knows only version 2; start a new table",
			meta.Version())
	case !slices.Contains([]rules.Mode{rules.History, rules.Latest, rules.Debezium}, modeOf(meta)):
		return rules.Stopf("the table's property %s is %q, which this writer does not know; use a later release",
			modeProperty, modeOf(meta))
	case meta.Properties().Get(topicNameProperty, t.topic) != t.topic:
		return rules.Stopf("the table at %s holds the topic %q, as its property %s says; choose another name with --table",
			meta.Location(), meta.Properties()[topicNameProperty], topicNameProperty)
	}
	if err := t.openStoreAt(ctx, meta.Location()); err != nil {
		return err
	}
	position, gap := t.findPosition(ctx, meta)
	if gap != nil && !errors.As(gap, new(rules.Gaps)) {
		return gap
	}
	layout := layoutOf(meta)
	spec, err := writersSpec(meta, layout)
	if err = cmp.Or(err, checkKeyColumns(meta, layout)); err != nil {
		return err
	}
	t.meta = meta
	t.mode = modeOf(meta)
	t.layout = layout
	t.metaURL = url
	t.position = position
	t.spec = spec
	t.positionAt = 0
	if gap == nil {
		t.positionAt = orZero(meta.CurrentSnapshot()).SnapshotID
	}
	return gap
}

// flattenedMode is the modeProperty of a Debezium table that has read flattened events. Release 0.11 stops at it, where
// it would otherwise replace the rows with empty ones.
const flattenedMode = "debezium-flattened"

func modeOf(meta table.Metadata) rules.Mode {
	if stored := meta.Properties()[modeProperty]; stored != flattenedMode {
		return rules.Mode(stored)
	}
	return rules.Debezium
}

// writersSpec returns the partition spec of the writer's files. Another engine may have changed the table's default.
func writersSpec(meta table.Metadata, layout *columns.Layout) (iceberg.PartitionSpec, error) {
	latest, timestamp := modeOf(meta).KeepsLatest(), layout.BuiltinColumn(columns.Timestamp)
	for _, s := range meta.PartitionSpecs() {
		byDay := s.NumFields() == 1 && s.Field(0).SourceID() == timestamp.ID &&
			s.Field(0).Transform == iceberg.DayTransform{}
		if (latest && s.NumFields() == 0) || (!latest && byDay) {
			return s, nil
		}
	}
	if latest {
		return iceberg.PartitionSpec{}, rules.Stopf(
			"the table no longer allows unpartitioned files; drop its partition fields with the engine that added them")
	}
	return iceberg.PartitionSpec{}, rules.Stopf(
		"the table is no longer partitioned by the day of %s; restore that column and that partitioning", columns.Timestamp)
}

// checkKeyColumns refuses a latest-value table whose rows no longer show their keys. A column that was dropped and
// added again is null in the old rows.
func checkKeyColumns(meta table.Metadata, layout *columns.Layout) error {
	if !modeOf(meta).KeepsLatest() {
		return nil
	}
	first := slices.MinFunc(meta.Schemas(), func(a, b *iceberg.Schema) int { return cmp.Compare(a.ID, b.ID) })
	for _, name := range keyColumns {
		if _, original := first.FindFieldByID(layout.BuiltinColumn(name).ID); !original {
			return rules.Stopf(
				"another engine has dropped the column %s, by which the writer finds a key's row; start a new table", name)
		}
	}
	return nil
}

func layoutOf(meta table.Metadata) *columns.Layout {
	return columns.Open(meta.CurrentSchema(), meta.LastColumnID(), meta.Properties()[columnLabelsProperty],
		meta.Schemas())
}

// openStoreAt opens the store of a location that the catalog has chosen.
func (t *Table) openStoreAt(ctx context.Context, location string) error {
	if t.files.Store != nil {
		if _, err := t.files.key(location + "/"); err == nil {
			return nil
		}
	}
	scheme, rest := splitURL(location)
	if scheme == objstore.SchemeFile {
		rest = EscapeDirectory(rest)
	}
	store, err := t.warehouse.OpenStore(ctx, scheme+"://"+rest)
	if err != nil {
		return rules.Stopf("the catalog keeps the table at %s: %w", location, err)
	}
	t.files = fileStore{store}
	return nil
}

// EscapeDirectory escapes a directory path for use in a file:// URL.
var EscapeDirectory = strings.NewReplacer("%", "%25", "?", "%3F", "#", "%23").Replace

func (t *Table) Mode() rules.Mode         { return t.mode }
func (t *Table) Position() rules.Position { return t.position }
func (t *Table) Layout() *columns.Layout  { return t.layout }
func (t *Table) Schema() *iceberg.Schema  { return t.meta.CurrentSchema() }
func (t *Table) Location() string         { return strings.TrimSuffix(t.meta.Location(), "/") }

// UsesRegistry reports whether the table has ever taken columns from a schema in a schema registry.
func (t *Table) UsesRegistry() bool { return t.meta.Properties()[usesRegistryProperty] == "true" }

// PlainSchema returns the text of the last SetPlainSchema, or "".
func (t *Table) PlainSchema() string { return t.meta.Properties()[jsonSchemaProperty] }

// SetPlainSchema stores the JSON Schema for values without a schema id. It loads the table before and after.
func (t *Table) SetPlainSchema(ctx context.Context, text string) error {
	return t.setProperty(ctx, jsonSchemaProperty, text)
}

// Placeholder returns the connector's unavailable.value.placeholder, or "" if the table was not told.
func (t *Table) Placeholder() string { return t.meta.Properties()[placeholderProperty] }

// SetPlaceholder loads the table before and after.
func (t *Table) SetPlaceholder(ctx context.Context, setting string) error {
	return t.setProperty(ctx, placeholderProperty, setting)
}

// HasConnectDecimals is false for a table from release 0.15 or earlier. Its decimals of Protobuf and JSON Schema keep
// their columns, because queries would miss the values in further ones.
func (t *Table) HasConnectDecimals() bool { return t.meta.Properties()[decimalsProperty] == "true" }

func (t *Table) setProperty(ctx context.Context, key, text string) error {
	if err := t.Load(ctx); err != nil || t.meta.Properties()[key] == text {
		return err
	}
	return t.commitAndLoad(ctx, table.NewSetPropertiesUpdate(iceberg.Properties{key: text}))
}

func (t *Table) commitAndLoad(ctx context.Context, update table.Update) error {
	if err := t.commit(ctx, []table.Update{update}); err != nil {
		return err
	}
	return t.Load(ctx)
}

// Gaps returns the latest gaps that were accepted.
func (t *Table) Gaps() (gaps []rules.Gap) {
	_ = json.Unmarshal([]byte(t.meta.Properties()[acceptedGapsProperty]), &gaps) // most tables lack the property
	return gaps
}

// Extend commits any new columns that the record schemas need. It also renames the Kafka partition column, unless
// partitionColumnName is "".
func (t *Table) Extend(
	ctx context.Context, shapes []*columns.Shape, fromRegistry bool, partitionColumnName string,
) (unchanged bool, _ error) {
	current, layout := t.Schema(), layoutOf(t.meta)
	layout.Extend(shapes...)
	if err := layout.RenamePartitionColumn(partitionColumnName); err != nil {
		return false, rules.Stopf("--partition-column: %w", err)
	}
	schema, labels := layout.Save()
	var updates []table.Update
	if labels != t.meta.Properties()[columnLabelsProperty] {
		updates = append(updates, table.NewSetPropertiesUpdate(iceberg.Properties{columnLabelsProperty: labels}))
	}
	if !schema.Equals(current) {
		for _, s := range t.meta.Schemas() {
			schema.ID = max(schema.ID, s.ID+1)
		}
		updates = append(updates, table.NewAddSchemaUpdate(schema), table.NewSetCurrentSchemaUpdate(-1))
	}
	if fromRegistry && !t.UsesRegistry() {
		updates = append(updates, table.NewSetPropertiesUpdate(iceberg.Properties{usesRegistryProperty: "true"}))
	}
	if updates == nil {
		return true, nil
	}
	return false, t.commit(ctx, updates, table.AssertCurrentSchemaID(current.ID),
		table.AssertLastAssignedFieldID(t.meta.LastColumnID()))
}

// HasColumnsFor reports whether the table has all columns of a shape.
func (t *Table) HasColumnsFor(shape *columns.Shape) bool {
	layout := layoutOf(t.meta)
	layout.Extend()
	before, _ := layout.Save()
	layout.Extend(shape)
	after, _ := layout.Save()
	return after.Equals(before)
}

// Append commits the added data files together with newPosition, and records any accepted gaps in the table.
func (t *Table) Append(
	ctx context.Context, added []iceberg.DataFile, newPosition rules.Position, gaps rules.Gaps,
) error {
	return t.commitSnapshot(ctx, t.newAppend(added, newPosition, gaps))
}

func gapsText(gaps []rules.Gap) string {
	text, _ := json.Marshal(gaps) // only strings and numbers
	return string(text)
}

func (t *Table) newAppend(added []iceberg.DataFile, newPosition rules.Position, gaps rules.Gaps) snapshotChange {
	properties := iceberg.Properties{}
	all := append(t.Gaps(), gaps...)
	repair := newPosition.Source.Repair
	endsRepair := t.position.Source.Repair.Pending && !repair.Pending
	if endsRepair {
		all = slices.DeleteFunc(all, repair.Mends)
	}
	if len(gaps) > 0 || endsRepair {
		properties[acceptedGapsProperty] = gapsText(all[max(0, len(all)-max(recordedGapsMax, len(gaps))):])
	}
	return snapshotChange{
		operation:  table.OpAppend,
		added:      added,
		removed:    map[string]fileEntry{},
		position:   newPosition,
		properties: properties,
	}
}

func (t *Table) commit(ctx context.Context, updates []table.Update, requirements ...table.Requirement) error {
	var parent *int64
	if current := t.meta.CurrentSnapshot(); current != nil {
		parent = &current.SnapshotID
	}
	return t.catalog.commit(ctx, append(requirements, table.AssertTableUUID(t.meta.TableUUID()),
		table.AssertRefSnapshotID(table.MainBranch, parent)), updates)
}
