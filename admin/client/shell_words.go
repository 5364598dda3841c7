package client

import "strings"

// shellCommand is one simple command in a line of text.
type shellCommand struct {
	start, end int      // its place in the line
	words      []string // with their quotes
}

// splitShellCommands splits the commands that begin at line[start], and that &&, | or ; join. They end at a backquote
// outside quotes, at a comment or with the line. end is that position.
func splitShellCommands(line string, start int) (commands []shellCommand, end int) {
	var open *shellCommand
	for end = start; end < len(line); {
		switch line[end] {
		case '`', '#', '\n':
			return commands, end
		case '&', '|', ';':
			open = nil
			end++
		case ' ', '\t':
			end++
		default:
			if open == nil {
				commands = append(commands, shellCommand{start: end})
				open = &commands[len(commands)-1]
			}
			open.end = endOfShellWord(line, end)
			open.words = append(open.words, line[end:open.end])
			end = open.end
		}
	}
	return commands, end
}

// endOfShellWord returns the position after the word that begins at line[at]. It knows the quotes of output.ShellQuote,
// and double quotes.
func endOfShellWord(line string, at int) int {
	var quote byte   // the quote that is open, or 0
	escapes := false // a backslash has its effect inside that quote
	for ; at < len(line); at++ {
		switch c := line[at]; {
		case c == '\\' && (quote == 0 || escapes):
			at++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
			escapes = c == '"' || strings.HasSuffix(line[:at], "$")
		case strings.IndexByte(" \t\n`&|;", c) >= 0:
			return at
		}
	}
	return len(line)
}
