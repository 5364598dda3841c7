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
	givenNames []string // the arguments and the flags' values of the running command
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
	if len(words) < 2 || words[0] != program {
		return words
	}
	// An unknown command is of a later release, or of the main program if this is the table writer. Most take the flags.
	cmd, firstArg := c.find(words)
	if cmd != nil && (cmd.Flag(bootstrapFlag) == nil || cmd.Annotations[localAnnotation] != "") {
		return words
	}
	if cmd != nil && c.beginsWithDashedName(cmd, words[firstArg:]) {
		words = slices.Concat(words[:firstArg], words[firstArg+1:], []string{"--", words[firstArg]})
	}
	given, end := scanFlags(cmd, words)
	if _, help := given["--help"]; help {
		return words
	}
	if at, ok := given["-b"]; ok && !slices.Contains(words[at+1:], c.address) {
		return words // it names another cluster
	}
	var missing []string
	for _, f := range c.flags {
		takes := f.name != registryFlag || (cmd != nil && cmd.Flag(registryFlag) != nil)
		if _, has := given[f.spelling]; takes && !has {
			missing = append(missing, f.spelling, f.value)
		}
	}
	return slices.Concat(words[:end], missing, words[end:])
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

// beginsWithDashedName reports whether the first of a command's arguments is a name that would be taken for a flag.
// Advice puts a name first, but may also mention a flag alone, as in `topic delete --wait`.
func (c *commandCompleter) beginsWithDashedName(cmd *cobra.Command, args []string) bool {
	if len(args) == 0 || slices.Contains(args, "--") || !strings.HasPrefix(args[0], "-") || args[0] == "-" {
		return false
	}
	flag := flagOf(cmd, args[0])
	switch {
	case args[0] == "--help": // cobra gives this flag only to the running command
		return slices.Contains(c.givenNames, args[0])
	case flag == nil:
		return true
	case !strings.Contains(cmd.Use, " "), len(args) > 1 && args[1] == c.address: // it takes no name, or is complete
		return false
	}
	lacksValue := flag.NoOptDefVal == "" && (len(args) == 1 || strings.HasPrefix(args[1], "-"))
	isShort := !strings.HasPrefix(args[0], "--")
	return slices.Contains(c.givenNames, args[0]) || (isShort && lacksValue)
}

// scanFlags returns the index of each word that is read as a flag, and the index at which further flags are read as
// flags. cmd may be nil.
func scanFlags(cmd *cobra.Command, words []string) (given map[string]int, end int) {
	given = map[string]int{}
	for end < len(words) && words[end] != "--" {
		word := words[end]
		given[word] = end
		end++
		if cmd == nil || strings.Contains(word, "=") {
			continue
		}
		if f := flagOf(cmd, word); f != nil && f.NoOptDefVal == "" {
			// Advice may end with a flag whose value the user is to add. That flag would take the next word.
			if end == len(words) || words[end] == "--" {
				return given, end - 1
			}
			end++
		}
	}
	return given, end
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
