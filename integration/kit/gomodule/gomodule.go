// Package gomodule gives the tests and their tools the path of this Go module, which make set-module can change.
package gomodule

import (
	"reflect"
	"strings"
)

type marker struct{}

// Prefix starts the import path of every package of the project. It is the module's path and a slash.
var Prefix = strings.TrimSuffix(reflect.TypeFor[marker]().PkgPath(), "integration/kit/gomodule")
