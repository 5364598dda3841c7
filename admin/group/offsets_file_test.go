package group

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/saved"
)

func TestOffsetFilesAsPeopleSaveThem(t *testing.T) {
	for _, text := range []string{
		"a,0,50\na,1,6",
		"a;0;50,0;\n;;;\na;1;6,0;\n",
		"a\t0\t50\n# a comment\na\t1\t6\n",
		"a:0:50\na:1:6\n",
		"sep=;\nTopic;Partition;Offset\na;0;50\na;1;6\n",
		"Saved at 12:30:45\n\nOffset,Note,Topic name,Partition\n50,\"x, y\",a,0\n6,,a,1\n",
		"#TYPE Object\n\"group\",\"topic\",\"partition\",\"offset\"\n\"g\",\"a\",\"0\",\"50\"\n\"g\", \"a\", \"1\", \"6\"\nh,a,1,7\n",
		"GROUP  TOPIC  PARTITION  CURRENT-OFFSET  LOG-END-OFFSET\ng      a      0          50   90\ng      a      1   6   90\n",
		"Consumer group 'g' has no active members.\n\nGROUP TOPIC PARTITION CURRENT-OFFSET LAG\ng a 0 50 1\ng a 2 - -\n" +
			"g - - - -\ng a 1 6 1\n\nWarning: Consumer group 'h' is rebalancing.\n",
		"GROUP        g\nCOORDINATOR  0\nSTATE        Empty\nTOTAL-LAG    9\n\n" +
			"TOPIC  PARTITION  CURRENT-OFFSET  LOG-START-OFFSET  LOG-END-OFFSET  LAG  MEMBER-ID  CLIENT-ID  HOST\n" +
			"a  0  50  0  59  9\na  1  6  0  6  0\na  2  -  0  0  -\n",
		`{"group":"g","coordinator":{"id":1},"offsets":[{"topic":"a","partition":0,"committedOffset":50},` +
			`{"topic":"a","partition":1,"committedOffset":6},{"topic":"a","partition":2,"committedOffset":null}]}`,
		"topic  partition  old offset  new offset\na  0  -  50\na  1  3  6\n",
		`{"version":1,"partitions":[{"topic":"a","partition":0,"offset":50},` + "\n" +
			`{"topic":"a","partition":1,"offset":6}]}`,
		`{"group":"g","offsets":[{"topic":"a","partition":0,"committedOffset":50},{"topic":"a","partition":1,"committedOffset":6}]}`,
		// kcat -Q
		"a [0] offset 50\na [1] offset 6\n",
		// kafkactl describe consumer-group, without and with -o json
		"TOPIC PARTITION NEWEST_OFFSET OLDEST_OFFSET CONSUMER_OFFSET LEAD LAG\na 0 59 0 50 50 9\na 1 6 0 6 6 0\n" +
			"a 2 0 0 -1 -1 1\n\nCLIENT_HOST     CLIENT_ID     TOPIC     ASSIGNED_PARTITIONS\n/10.0.0.7 app a 0,1,2\n\n",
		`{"Group":{"Name":"h","Topics":null},"Topics":[{"Name":"b","Partitions":[{"Partition":0,"consumerOffset":1}]}]}` +
			`{"Group":{"Name":"g","Topics":null},"State":"Stable","Topics":[{"Name":"a","totalLag":9,"Partitions":[` +
			`{"Partition":0,"newestOffset":59,"consumerOffset":50},{"Partition":1,"consumerOffset":6}]}],` +
			`"Members":[{"clientId":"app","assignedPartitions":[{"Name":"a","Partitions":[0,1]}]}]}`,
		// rpk group describe --format json
		`[{"group_name":"g","members":0,"partitions":[{"partition":0,"current_offset":50,"log_end_offset":59,"topic":"a"},` +
			`{"partition":1,"current_offset":6,"topic":"a"},{"partition":2,"current_offset":-1,"topic":"a"}]},` +
			`{"group_name":"h","partitions":[{"partition":3,"current_offset":1,"topic":"a"}]}]`,
		// fetchOffsets of kafkajs
		`[{"topic":"a","partitions":[{"partition":0,"offset":"50","metadata":null},` +
			`{"partition":1,"offset":"6","metadata":null},{"partition":2,"offset":"-1","metadata":null}]}]`,
		"// saved by hand\n[\n" +
			`{"Topic":"a","Partition":"0","Offset":"50"}, {"topic":"a","partition":1,"newOffset":6.0}` + "\n]\n",
	} {
		for _, file := range saved.Forms(text) {
			got, _, err := readResetOffsetsFile(strings.NewReader(file), "g")
			require.NoError(t, err, "%q", file)
			require.Equal(t, resetPlan{"a": {0: 50, 1: 6}}, got, "%q", file)
		}
	}
}

func TestAmbiguousOffsetFiles(t *testing.T) {
	for text, want := range map[string]string{
		"topic,partition,offset\n\"a,0,1":               "stray quote",
		"a,0,42\na,1,1,042":                             "line 2 names the group a, but line 1",
		"group,topic,partition,offset\nh,a,0,1\n,a,1,2": "line 3 names none",
		"a;0;1.000":                         "thousands separators",
		"a,0,1.23E+11":                      "exponents",
		"topic,partition,offset\na,0,1,234": "line 2: the row has 4 columns",
		"a,o,5\na,1,6":                      "line 1",
		"a [0] offset -1":                   "offset of 0 or more",
		"topic,partition,offset\na,0,-1":    "offset of 0 or more",
		`{"partitions":[{"topic":"a","partition":0,"offset":-1}]}`: "offset of 0 or more",
		`{"topic":"a","partitions":[0,1]}`:                         "jq -c",
		`{"topic":"a","partition":0,"offset":[5]}`:                 "plain digits",
		"PK\x03\x04\x14\x00":                                       "save it as CSV",
		"[\n{\"topic\":\"a\"},\n]":                                 "line 3",
	} {
		_, _, err := readResetOffsetsFile(strings.NewReader(text), "g")
		require.ErrorContains(t, err, want, text)
	}
}

func TestALargeOffsetInJSONIsNotRounded(t *testing.T) {
	got, _, err := readResetOffsetsFile(strings.NewReader(`{"topic":"a","partition":0,"offset":9007199254740993}`), "g")
	require.NoError(t, err)
	require.Equal(t, resetPlan{"a": {0: 9007199254740993}}, got)
}

func TestTheRefusalOfAMapHasTheCommandThatConvertsIt(t *testing.T) {
	const file = `{"a":{"0":50,"1":6},"b":{"2":7}}`
	_, _, err := readResetOffsetsFile(strings.NewReader(file), "g")
	require.ErrorContains(t, err, "`jq ")
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	remedy := exec.CommandContext(t.Context(), "sh", "-c", strings.Split(err.Error(), "`")[1])
	remedy.Stdin = strings.NewReader(file)
	converted, err := remedy.Output()
	require.NoError(t, err)
	got, _, err := readResetOffsetsFile(strings.NewReader(string(converted)), "g")
	require.NoError(t, err)
	require.Equal(t, resetPlan{"a": {0: 50, 1: 6}, "b": {2: 7}}, got)
}
