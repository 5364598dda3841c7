package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestCommandsMeetHabits(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{"topic.policy.name.pattern": "[a-z]+"}), t}
	run := func(stdin, line string) string { return s.does(stdin, strings.Fields(line)...) }

	require.Regexp(t, `(?s)Available Commands:.*bootstrap.servers`, run("", "--help"))
	require.NotContains(t, run("", "topic --help"), "Client commands read")
	s.fails(2, "", strings.Fields("topic list --brokers a"), "did you mean --bootstrap-server?")
	for _, line := range []string{"topic consume t", "topic consume t -n 1", "topic consume t -o start"} {
		s.fails(2, "", strings.Fields(line), "did you mean `strandline consume`?")
	}

	run("", "topic create t --partitions 8 --config retention.ms=8d")
	run("", "topic alter t --config retention.bytes=10GiB")
	require.Contains(t, kit.JSONFields(run("", "topic describe t -o json"), "value"), "691200000")
	require.Contains(t, kit.JSONFields(run("", "topic describe t -o json"), "value"), "10737418240")
	run("", "cluster config set log.retention.ms=9d")
	require.Contains(t, run("", "cluster config list"), "777600000")
	run("", "group alter g --config share.retry.backoff.ms=2s")

	run("a=text", "produce t --key-separator =")
	run(`{"key":"a","value":"json"} {"value":"any"} {"partition":7,"key":"a","value":"own"}`, "produce t --input json")
	records := run("", `consume t --exit-at-end --format %p:%v\n`)
	for _, want := range []string{"4:text", "4:json", ":any", "7:own"} {
		require.Contains(t, records, want)
	}

	s.fails(1, "x", strings.Fields("produce UPPER --timeout 3s"), "POLICY_VIOLATION", "topic.policy.name.pattern")
}

func TestCommandsShareTimesAndUnits(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.line(0, "topic create t --partitions 1 --config retention.ms=100y --timeout 1min")
	s.does(`{"timestamp":1767257999999,"value":"early"} {"timestamp":1767258000000,"value":{"at": 9}}`,
		"produce", "t", "--input", "json")
	for _, nine := range []string{"2026-01-01T09:00Z", "2026-01-01 10:00:00+01:00", "2026-01-01T04:00:00-0500"} {
		require.Equal(t, `{"at":9}`+"\n", s.does("", "consume", "t", "--exit-at-end", "--offset", nine))
		trimmed := s.does("", "topic", "trim", "t", "-o", "json", "--before", nine)
		require.Contains(t, kit.JSONFields(trimmed, "newStartOffset"), "1")
	}
	require.Contains(t, s.line(2, "group reset-offsets g --topic t --to 2026-01-01T09:00"), "add Z for UTC")
	require.Contains(t, s.line(2, "quota set --user u producer_byte_rate=1,5MB"), "write a point")
	require.Contains(t, s.line(1, "cluster config set log.retention.hours=1w"), "edit the file and restart")
}

func TestCommandsSayHowTheyReadAUnit(t *testing.T) {
	t.Parallel()
	s, _ := newDev(t)
	s.MustStart()
	for _, c := range []struct{ line, note string }{
		{"topic create t --config retention.ms=6m --config retention.bytes=1GB", `6m means 6 min .*\n.*1GB means 954 MiB`},
		{"topic create plain --config retention.ms=360000", `^$`},
		{"topic trim t --older-than 6m -o json", `6m means older than 6 min, so before \d{4}-`},
		{"topic trim t --before end", `^$`},
		{"quota set --user u producer_byte_rate=10Mb", `10Mb means 10000000 bytes a second \(9.5 MiB/s\)`},
		{"quota set --user u producer_byte_rate=1e6 request_percentage=50", `^$`},
	} {
		stdout, stderr, code := s.CLI("", strings.Fields(c.line)...)
		require.Zero(t, code, stderr)
		require.Regexp(t, c.note, stderr, c.line)
		require.NotContains(t, stdout, "means")
	}
}

func TestVerifySkipsOldObjects(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	s.does("", "topic", "create", "t", "--config", "remote.storage.enable=true")
	s.does("x", "produce", "t")
	s.does("", "tier", "flush", "t")
	require.NotContains(t, s.does("", "tier", "verify", "--newer-than", "1d"), "Skipped")
	require.Contains(t, s.does("", "tier", "verify", "--newer-than", "1ms"), "Skipped 1 older object.")
}

func TestCommandsNameTheAddressesOfTheirListener(t *testing.T) {
	t.Parallel()
	first, second, mapped, closed := kit.FreeAddr(t), kit.FreeAddr(t), kit.FreeAddr(t), kit.FreeAddr(t)
	listeners := "PLAINTEXT://" + first + ",SECOND://" + second + ",MAPPED://"
	s := shell{kit.Start(t, map[string]string{
		"listeners":                      listeners + mapped,
		"advertised.listeners":           listeners + closed,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT,MAPPED:PLAINTEXT",
	}), t}
	s.does("x", "produce", "t")
	require.Contains(t, s.does("", "cluster", "status", "--check", "-b", second), second)
	for bootstrap, warning := range map[string]string{second: "^$", mapped: "advertised address " + closed} {
		_, stderr, code := s.CLI("", "cluster", "status", "--check", "-b", bootstrap)
		require.Zero(t, code)
		require.Regexp(t, warning, stderr)
	}
	for _, line := range []string{"topic create u", "consume t --exit-at-end", "produce t"} {
		s.fails(1, "x", strings.Fields(line+" --timeout 2s -b "+mapped), "advertised address "+closed)
	}
}

func TestProduceAsksForNoConfigsThatAreDenied(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, map[string]string{
		"authorizer.class.name": config.StandardAuthorizer,
		"super.users":           "User:ANONYMOUS",
	}), t}
	s.does("", strings.Fields("acl grant --principal ANONYMOUS --operation Create,Write --topic t")...)
	s.Set("super.users", "User:other")
	s.Restart(false)
	s.does("creates the topic", "produce", "t")
	s.does("finds the topic", "produce", "t")
	require.NotContains(t, s.Log(), "DescribeConfigs")
}
