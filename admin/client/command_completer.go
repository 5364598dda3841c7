package client

import (
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A message marks a command for another cluster with these words, directly before or after its backquotes. Brokers of
// the previous release use them too, so they must not change.
const (
	otherClusterBefore = "the source's "
	otherClusterAfter  = " on a new cluster"
)

// commandCompleter makes the commands in a text ready to paste. A command stands in backquotes, or on a line of its
// own. The zero value changes nothing.
type commandCompleter struct {
	mu         sync.Mutex // also for root, because cobra merges flags when they are first looked up
	root       *cobra.Command
	flags      []connectionFlag
	address    string // this cluster's bootstrap servers, quoted for a shell
	usersTexts []string
}

// completeText returns text with its commands completed. A second call changes nothing more.
func (c *commandCompleter) completeText(text string) string {
	if !strings.Contains(text, program+" ") {
		return text
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var completed strings.Builder
	for line := range strings.Lines(text) {
		body := strings.TrimSuffix(line, "\n")
		completed.WriteString(c.completeAll(body, c.commandsIn(body)))
		completed.WriteString(line[len(body):])
	}
	return completed.String()
}

// commandsIn returns the commands of a line that are meant for this cluster.
func (c *commandCompleter) commandsIn(line string) (found []shellCommand) {
	if alone := strings.TrimLeft(line, " \t"); strings.HasPrefix(alone, program+" ") {
		commands, _ := splitShellCommands(line, len(line)-len(alone))
		// The row of a topic with the program's name begins like this too.
		if cmd, _ := c.find(commands[0].words); cmd != nil && !strings.HasPrefix(alone, program+"  ") {
			return commands
		}
	}
	for at := 0; ; {
		next := strings.Index(line[at:], "`"+program+" ")
		if next < 0 {
			return found
		}
		opening := at + next
		if end := c.endOfUsersText(line, opening); end > opening {
			at = end
			continue
		}
		commands, closing := splitShellCommands(line, opening+1)
		if !strings.HasPrefix(line[closing:], "`") {
			at = opening + 1
			continue
		}
		at = closing + 1
		if !strings.HasSuffix(line[:opening], otherClusterBefore) && !strings.HasPrefix(line[at:], otherClusterAfter) {
			found = append(found, commands...)
		}
	}
}

// endOfUsersText returns the end of a user's text that covers line[position], or 0.
func (c *commandCompleter) endOfUsersText(line string, position int) int {
	for _, text := range c.usersTexts {
		from := max(0, position+1-len(text))
		if at := strings.Index(line[from:], text); at >= 0 && from+at <= position {
			return from + at + len(text)
		}
	}
	return 0
}

func (c *commandCompleter) completeAll(line string, commands []shellCommand) string {
	for _, command := range slices.Backward(commands) {
		if words := c.complete(command.words); !slices.Equal(words, command.words) {
			line = line[:command.start] + strings.Join(words, " ") + line[command.end:]
		}
	}
	return line
}

// complete returns a command's words with the connection flags that it takes and lacks.
func (c *commandCompleter) complete(words []string) []string {
	if len(words) < 2 || words[0] != program || slices.Contains(words, "--help") {
		return words
	}
	// An unknown command is of a later release, or of the main program if this is the table writer. Most take the flags.
	cmd, firstArg := c.find(words)
	if cmd != nil && (cmd.Flag(bootstrapFlag) == nil || cmd.Annotations[localAnnotation] != "") {
		return words
	}
	if at := slices.Index(words, "-b"); at >= 0 && !slices.Contains(words[at+1:], c.address) {
		return words // it names another cluster
	}
	if cmd != nil {
		words = withDashedNameLast(cmd, words, firstArg)
	}
	var missing []string
	for _, f := range c.flags {
		takes := f.name != registryFlag || (cmd != nil && cmd.Flag(registryFlag) != nil)
		if takes && !slices.Contains(words, f.spelling) {
			missing = append(missing, f.spelling, f.value)
		}
	}
	at := placeForFlags(cmd, words)
	return slices.Concat(words[:at], missing, words[at:])
}

// find returns the command that the words run, or nil, and the index of the word after its name.
func (c *commandCompleter) find(words []string) (cmd *cobra.Command, firstArg int) {
	parent := c.root
	for firstArg = 1; parent != nil && firstArg < len(words); firstArg++ {
		children := parent.Commands()
		at := slices.IndexFunc(children, func(child *cobra.Command) bool { return child.Name() == words[firstArg] })
		if at < 0 {
			break
		}
		cmd = children[at]
		parent = cmd
	}
	return cmd, firstArg
}

// withDashedNameLast moves a first argument that begins with a dash behind --, where it is not taken for a flag.
func withDashedNameLast(cmd *cobra.Command, words []string, firstArg int) []string {
	if firstArg == len(words) || slices.Contains(words, "--") {
		return words
	}
	name := words[firstArg]
	if !strings.HasPrefix(name, "-") || name == "-" || flagOf(cmd, name) != nil {
		return words
	}
	return slices.Concat(words[:firstArg], words[firstArg+1:], []string{"--", name})
}

// placeForFlags returns the index at which further flags are read as flags. cmd may be nil.
func placeForFlags(cmd *cobra.Command, words []string) int {
	end := slices.Index(words, "--")
	if end < 0 {
		end = len(words)
	}
	// Advice may end with a flag whose value the user is to add. That flag would take the next word.
	if last := words[end-1]; cmd != nil && !strings.Contains(last, "=") {
		if f := flagOf(cmd, last); f != nil && f.NoOptDefVal == "" {
			return end - 1
		}
	}
	return end
}

// flagOf returns the flag of cmd that a word names, or nil.
func flagOf(cmd *cobra.Command, word string) *pflag.Flag {
	if long, ok := strings.CutPrefix(word, "--"); ok {
		name, _, _ := strings.Cut(long, "=")
		return cmd.Flag(name)
	}
	if len(word) != 2 || word[0] != '-' {
		return nil
	}
	if f := cmd.LocalFlags().ShorthandLookup(word[1:]); f != nil {
		return f
	}
	return cmd.InheritedFlags().ShorthandLookup(word[1:])
}
