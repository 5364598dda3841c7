// Package saved encodes text as editors and shells save it, for the tests of code that
// reads files.
package saved
