// Package archrules tests what a compiler cannot say about the tree: which package may
// import which, that layers import one way, and which packages are pure or may reach files
// and sockets. It only reads source files. CONTRIBUTING.md lists the rules.
package archrules
