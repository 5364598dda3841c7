package console_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

const orderSchema = `{"type":"record","name":"Order","doc":%s,"fields":[{"name":"item","type":"string"},{"name":"count","type":"int"}%s]}`

func register(t *testing.T, c *kit.Cluster, subject, name, schema string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(file, []byte(schema), 0o600))
	cli(t, c, "schema", "register", subject, file)
}

func produceWith(t *testing.T, c *kit.Cluster, topic, subject, lines string) {
	t.Helper()
	_, stderr, code := c.Node(1).CLI(lines, "produce", topic, "--schema", subject)
	require.Zero(t, code, stderr)
}

// download returns the body of a GET, and the error that broke it off.
func download(t *testing.T, address string) (string, error) {
	t.Helper()
	resp, err := http.Get(address)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

func TestRecordsByTheirSchema(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "orders")
	c.CreateTopic(topic, 1, 3)
	register(t, c, topic+"-value", "order.avsc", fmt.Sprintf(orderSchema, quoted(markup), ""))
	register(t, c, topic+"-key", "key.proto", `syntax = "proto3"; message Other {} message Key { int64 id = 1; }`)
	produceWith(t, c, topic, topic+"-value",
		`{"item":"tea","count":2}`+"\n"+`{"item":`+quoted(markup)+`,"count":120}`+"\n")
	writeRecords(t, c, topic, &kgo.Record{Value: []byte("\x00\x7f\x00\x00\x00odd")}, &kgo.Record{
		Value: []byte(`{"item":"plain","count":300}`),
	})

	b := browse(t, c.Node(2))
	b.Open("/console/records?topic=" + topic)
	b.Reloading("#rows", `{"item":"tea","count":2}`, "schema ", "hex 00 7f")
	b.Click("#rows summary", "hex")
	b.See("#rows details[open]", "the registry has no schema 2130706432")
	b.Fill("[name=q]", `"count":2`)
	b.Follow(".browse button")
	b.See("#scan", "Done", "1 found")
	b.Fill("[name=in]", "field")
	b.Fill("[name=q]", "count>100")
	b.Follow(".browse button")
	b.See("#scan", "Incomplete", "2 found")
	b.See("#problems", "the registry has no schema 2130706432")
	b.Shoot("records-field")
	exported, err := download(t, b.base+b.Attr("#export", "href"))
	require.Error(t, err)
	printed := strings.SplitAfter(cli(t, c, "consume", topic, "--exit-at-end", "--decode", "-o", "json"), "\n")
	require.Equal(t, printed[1], strings.SplitAfter(exported, "\n")[0])
	require.Regexp(t, `^.*\n.*plain.*\n{"error":"the export is incomplete.*no schema 2130706432.*\n$`, exported)

	b.Follow(".actions a", "Write a record")
	require.Equal(t, topic+"-value", b.Attr("[name=schema]", "value"))
	b.Fill("[name=key]", `{"id": 7}`)
	b.Click("summary", "Protobuf")
	b.Fill("[name=key-message]", "Key")
	b.Fill("[name=value]", `{"item": "cup", "count": "many"}`)
	b.Follow(".fields .primary")
	b.See(".problem", "field count")
	b.Shoot("record-write-schema")
	suggestion := `#subjects [value="` + topic + `-value"]`
	require.Equal(t, 1, b.Count(suggestion))
	b.Fill("[name=value]", `{"item": "cup", "count": 1}`)
	b.Follow(".fields .primary")
	require.Equal(t, 1, b.Count(suggestion))
	runShownCommand(t, b)
	written := strings.Fields(cli(t, c, "consume", topic, "--offset", "4", "--exit-at-end",
		"--format", "%k{hex}/%v{hex} "))
	require.Equal(t, []string{written[1], written[1]}, written, "the form and its command write the same bytes")
	b.Follow(".notice.ok a")
	b.See("#key", `"id": "7"`, "as message Key")
	exported, err = download(t, b.base+"/console/records/export?topic="+topic)
	require.NoError(t, err)
	require.Contains(t, kit.JSONFields(exported, "keyMessage"), "Key")
	form, err := download(t, b.base+"/console/record/copy?partition=0&offset=0&topic="+topic)
	require.NoError(t, err)
	require.Contains(t, form, "&#34;item&#34;:&#34;tea&#34;")
	b.Click("#value summary", "The bytes")
	b.See("#value", `"item": "cup"`, ".cup.|")
	b.Shoot("record-decoded")

	register(t, c, topic+"-value", "order.avsc",
		fmt.Sprintf(orderSchema, quoted(markup), `,{"name":"note","type":"string","default":""}`))
	b.Follow("#value a", "schema id")
	b.See("#schema", `"name": "Order"`)
	b.Follow(".crumbs a", "Schemas")
	b.Fill("[type=search]", topic+"-value")
	b.See(".pager", "1 subject, filtered")
	b.See("#subjects", "AVRO\t2")
	b.Shoot("schemas")
	b.Follow("#subjects a", topic+"-value")
	b.See("#changes", "from version 1 to 2", "yes")
	b.See("#changes ins", `"name": "note"`)
	require.Zero(t, b.Count("#changes del"))
	b.Shoot("subject")
	require.Contains(t, runShownCommand(t, b), "note")
}

func TestSchemasNeedTheirRights(t *testing.T) {
	t.Parallel()
	c, topic, hidden := secured(t), unique(t, "shared"), unique(t, "hidden")
	c.CreateTopic(topic, 1, 3)
	register(t, c, hidden, "secret.avsc", `{"type":"record","name":"R","fields":[{"name":"codename","type":"int"}]}`)
	produceWith(t, c, topic, hidden, `{"codename":1}`)
	adm := kadm.NewClient(c.Client())
	defer adm.Close()
	_, err := adm.CreateACLs(t.Context(), kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Allow(
		"User:alice").Operations(kadm.OpRead))
	require.NoError(t, err)

	admin, alice := browse(t, c.Node(1)), browse(t, c.Node(1))
	admin.LogIn("admin")
	admin.Open("/console/records?topic=" + topic)
	admin.Reloading("#rows", "codename")
	alice.LogIn("alice")
	alice.Open("/console/records?topic=" + topic)
	alice.Reloading("#rows", "hex 00")
	require.False(t, alice.holds(`document.body.textContent.includes('codename')`))
	require.NotEqual(t, http.StatusOK, alice.Open("/console/subject?name="+hidden))
	alice.Open("/console/schemas")
	require.NotContains(t, alice.Text("main"), hidden)
}

// The registry lists its subjects, and never answers for an id.
func TestAnotherRegistry(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/subjects":
			_, _ = io.WriteString(w, `["framed-value","private-value"]`)
		case strings.HasPrefix(r.URL.Path, "/schemas/"):
			<-r.Context().Done()
		}
	}))
	defer registry.Close()
	s := kit.New(t, t.TempDir(), map[string]string{
		"console.schema.registry.url":    registry.URL,
		"authorizer.class.name":          config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true",
	})
	s.MustStart()
	var lines string
	for id := range 40 {
		lines += fmt.Sprintf("\x00\x00\x00\x00%cbytes\n", 'A'+id)
	}
	_, stderr, code := s.CLI(lines, "produce", "framed", "--raw")
	require.Zero(t, code, stderr)
	b := browse(t, s)
	b.Open("/console/records?topic=framed&q=bytes")
	b.See("#problems", "the schema registry did not answer in time")
	b.See("#scan", "Incomplete", "40 found")
	b.Shoot("records-no-registry")

	_, stderr, code = s.CLI("", "acl", "grant", "--principal", "alice", "--producer", "--topic", "private")
	require.Zero(t, code, stderr)
	b.Open("/console/schemas")
	b.Reloading(".pager", "1 subject")
	b.See("#subjects", "framed-value")
	require.Equal(t, http.StatusForbidden, b.Open("/console/subject?name=private-value"))
}

func TestADeadLetterIsWrittenAgain(t *testing.T) {
	t.Parallel()
	c, dead, jobs := plain(t), unique(t, "dlq"), unique(t, "jobs")
	c.CreateTopic(dead, 1, 3)
	c.CreateTopic(jobs, 1, 3)
	letter := &kgo.Record{
		Key:   []byte{},
		Value: []byte("\xff\r\n\x00" + strings.Repeat("long ", 2000)),
		Headers: []kgo.RecordHeader{
			{Key: "__dlq.errors.topic", Value: []byte(jobs)},
			{Key: "null"},
			{Key: "twice", Value: []byte{}},
			{Key: "twice", Value: []byte("\xfe=")},
		},
	}
	writeRecords(t, c, dead, letter)
	b := browse(t, c.Node(3))
	b.Open("/console/record?partition=0&offset=0&topic=" + dead)
	b.Reloading("h1", "offset 0")
	b.Follow(".actions a", "Write to another topic")
	require.Equal(t, jobs, b.Attr("[name=to]", "value"))
	b.See("form .check", "Keep the 1 header")
	b.Shoot("record-copy")
	b.Fill("[name=to]", jobs+"-absent")
	b.Follow(".fields .primary")
	b.See(".problem", "there is no topic")
	b.Fill("[name=to]", jobs)
	b.Follow(".fields .primary")
	b.See(".notice.ok", jobs+", partition 0, offset 0")

	reader := c.Client(kgo.ConsumeTopics(jobs))
	defer reader.Close()
	copied := reader.PollRecords(t.Context(), 1).Records()[0]
	require.Equal(t, []any{letter.Key, letter.Value, letter.Headers[1:]}, []any{copied.Key, copied.Value, copied.Headers})
}

func TestAnExportIsWholeOrFails(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "exported")
	c.CreateTopic(topic, 2, 3)
	var records []*kgo.Record
	for i := range 12_000 {
		records = append(records, &kgo.Record{Partition: int32(i / 11_000), Value: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	writeRecords(t, c, topic, records...)
	export := c.Node(1).Admin + "/console/records/export?topic=" + topic
	exported, err := download(t, export+"&limit=1&in=field&q="+url.QueryEscape("n>=500"))
	require.NoError(t, err)
	require.Equal(t, 11_500, strings.Count(exported, "\n"))
	exported, err = download(t, export+"&partition=1")
	require.NoError(t, err)
	require.Equal(t, cli(t, c, "consume", topic, "--partition", "1", "--exit-at-end", "-o", "json"), exported)

	writeRecords(t, c, topic, &kgo.Record{Partition: 1, Key: []byte{0, 7}})
	exported, err = download(t, export+"&partition=1&in=key&q=7")
	require.Error(t, err)
	require.Contains(t, exported, "binary key '00 07'")

	writeRecords(t, c, topic, &kgo.Record{Partition: 1, Headers: make([]kgo.RecordHeader, 1001)})
	exported, err = download(t, export)
	require.Error(t, err)
	require.Contains(t, exported[len(exported)-200:], `{"error":"the export is incomplete`)
}
