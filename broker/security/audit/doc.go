// Package audit writes the log lines that say which principal logged in, changed
// something or was denied. Each line has the attribute audit, which names its event.
//
// Owns: the form of those lines, their rate limits and their counter.
//
// May not touch: requests or credentials. Callers pass texts without secrets.
//
// Goroutines: none. A Log may be used by several.
package audit
