// Package configfile reads what an operator writes: the server's properties and YAML
// files, its environment and --set flags, price files, and a client's --command-config
// files. Package textfile decodes them.
//
// Owns: the syntax of these sources, their order of precedence, the defaults of --dev, and
// the warnings about a value that is probably a mistake. May not touch: the meaning of
// a key, which belongs to metadata/config or to the command.
//
// Goroutines: none. Files: it reads those that the caller names, and looks into the folders of --dev.
//
// Errors: one about the content names the line or key to correct.
package configfile
