package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// resolvedFlags returns the Flags of `strandline schema delete` with args, in a small tree of commands.
func resolvedFlags(t *testing.T, args ...string) *Flags { return resolvedFlagsWith(t, nil, args...) }

// resolvedFlagsWith is resolvedFlags with only the given variables set.
func resolvedFlagsWith(t *testing.T, env map[string]string, args ...string) *Flags {
	for _, variable := range []string{BootstrapEnv, AdminEnv, CommandConfigEnv} {
		t.Setenv(variable, env[variable])
		if env[variable] == "" {
			require.NoError(t, os.Unsetenv(variable))
		}
	}
	fl, root := &Flags{}, &cobra.Command{Use: program}
	family := func(name string, verbs ...string) *cobra.Command {
		parent := &cobra.Command{Use: name}
		for _, verb := range verbs {
			cmd := &cobra.Command{Use: verb + " [NAME]", Run: func(*cobra.Command, []string) {}}
			cmd.Flags().String("topic", "", "")
			cmd.Flags().Bool("execute", false, "")
			parent.AddCommand(cmd)
		}
		root.AddCommand(parent)
		return parent
	}
	family("segment", "salvage")
	tier, schema := family("tier", "attach", "move", "recover"), family("schema", "delete")
	for _, parent := range []*cobra.Command{family("topic", "delete"), family("group", "delete"), tier, schema} {
		fl.AddTo(parent)
	}
	fl.AddRegistryFlag(schema)
	MarkLocal(tier.Commands()[1])
	root.SetArgs(append([]string{"schema", "delete"}, args...))
	require.NoError(t, root.Execute())
	return fl
}

func TestPrintedCommandsGetTheConnectionFlags(t *testing.T) {
	fl := resolvedFlags(t, "-b", "x:1")
	fl.KeepVerbatim("my `strandline topic delete mine` group")
	fl.keepArgumentsVerbatim([]string{"--config=retention.ms=`strandline tier flush --topic value`"})
	// A tilde stands for a backquote, and <B> for the place of the flag.
	for _, text := range []string{
		"Invalid value ~strandline tier flush --topic value~",
		"run ~strandline topic delete orders<B>~. Then see ~strandline tier recover<B>~ (it's safe)",
		"To go on, run:\n  strandline tier recover --execute<B>\nand wait\n",
		"strandline topic delete a<B>  # a comment",
		"~strandline segment salvage f && strandline topic delete a<B> | strandline topic delete b<B>~",
		"~strandline group delete 'a ~ b'\\''c; #'<B>~ and ~strandline group delete $'a\\'~'<B>~",
		"~strandline topic delete<B> -- -a~",
		"~strandline tier recover<B> --topic~ brings it back",
		"~strandline of a later release<B>~",
		"a lone ~strandline topic delete a",
		"~strandline tier move s3://b~, ~strandline segment salvage f~ and ~strandline topic delete --help~",
		"run ~strandline tier attach --execute~ on a new cluster, or ~strandline tier attach<B>~ here",
		"pipe the source's ~strandline topic delete a~ into ~strandline topic delete b<B>~",
		"~strandline topic delete a -b other:1~",
		"strandline  topic  1\nstrandline 0.1\nstrandline: topic delete",
		"no group my ~strandline topic delete mine~ group; see ~strandline tier recover<B>~",
	} {
		text = strings.ReplaceAll(text, "~", "`")
		want := strings.ReplaceAll(text, "<B>", " -b x:1")
		require.Equal(t, want, fl.completer.completeText(strings.ReplaceAll(text, "<B>", "")))
		require.Equal(t, want, fl.completer.completeText(want), "a second time")
	}
}

func TestANameWithADashIsPrintedLast(t *testing.T) {
	require.Equal(t, "run `strandline topic delete --execute -- -a`",
		resolvedFlags(t).completer.completeText("run `strandline topic delete -a --execute`"))
	fl := resolvedFlags(t, "-b", "x:1")
	require.Equal(t, "strandline topic delete -b x:1 -- --a", fl.Command("topic delete --a"))
	require.Equal(t, "strandline topic delete -o json -b x:1", fl.Command("topic delete -o json"))
}

func TestANameOfAFlagStaysAName(t *testing.T) {
	fl := resolvedFlags(t, "-b", "x:1", "--topic", "--help", "--", "--execute")
	for advice, want := range map[string]string{
		"topic delete -b":             "topic delete -b x:1 -- -b",
		"topic delete -o --topic t":   "topic delete --topic t -b x:1 -- -o",
		"topic delete --execute":      "topic delete -b x:1 -- --execute",
		"topic delete --help":         "topic delete -b x:1 -- --help",
		"tier recover --topic -b":     "tier recover --topic -b -b x:1",
		"tier recover --topic --help": "tier recover --topic --help -b x:1",
		"topic delete --timeout":      "topic delete -b x:1 --timeout",
	} {
		require.Equal(t, "strandline "+want, fl.Command(advice))
		require.Equal(t, "strandline "+want, fl.Command(want), "a second time")
	}
}

func TestPrintedCommandsFollowAnotherBootstrapServer(t *testing.T) {
	fl := resolvedFlags(t, "-b", "x:1")
	fl.SuggestBootstrap("y:1")
	require.Equal(t, "`strandline tier recover -b y:1`", fl.completer.completeText("`strandline tier recover`"))
}

func TestConnectionFlagsHaveNoSecret(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers=x:1\nadmin.token=secret\n"), 0o600))
	fl := resolvedFlags(t, "--command-config", file, "--admin", "https://me:secret@x:2",
		"--schema-registry", "http://me:se,c@ret@x:3,http://me:secret@y:3")
	flags := " -b x:1 --admin https://x:2 --command-config " + file
	require.Equal(t, "strandline topic delete a"+flags, fl.Command("topic delete a"))
	require.Equal(t, "strandline schema delete a"+flags+" --schema-registry http://x:3,http://y:3",
		fl.Command("schema delete a"))
	require.Equal(t, "`strandline topic delete -b x:1 a --admin https://x:2 --command-config "+file+"`",
		fl.completer.completeText("`strandline topic delete -b x:1 a`"))

	fl = resolvedFlags(t, "--schema-registry", "http://me:sec/ret@x:3")
	require.Equal(t, "strandline schema delete a", fl.Command("schema delete a"))
}

func TestPrintedCommandsCarryAnAddressFromAVariable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers=file:1\n"), 0o600))
	for flags, env := range map[string]map[string]string{
		"":                    nil,
		" -b x:1":             {BootstrapEnv: "x:1"},
		" -b file:1":          {CommandConfigEnv: file},
		" --admin http://x:2": {AdminEnv: "http://me:secret@x:2"},
		" -b y:1":             {BootstrapEnv: "y:1", AdminEnv: "http://y:2"},
	} {
		want := "strandline topic delete a" + flags
		require.Equal(t, want, resolvedFlagsWith(t, env).Command("topic delete a"))
	}
}
