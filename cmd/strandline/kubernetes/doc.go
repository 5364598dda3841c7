// Package kubernetes holds the hidden commands that the Helm chart runs, because the image has no shell. `configure` is
// a broker's init container, and `check` is the chart's hooks. A rollback runs an earlier chart, so their flags must
// keep working.
package kubernetes
