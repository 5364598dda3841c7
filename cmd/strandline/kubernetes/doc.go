// Package kubernetes holds the hidden commands that the Helm chart runs, because the image has no shell. `configure` is
// a broker's init container. `check` and `secure` are the chart's hooks. A rollback runs an earlier chart, so their
// flags must keep working.
//
// `secure` gives a new cluster its keys, and keeps an existing one secured or open. Its rule is in secure_plan.go. It
// may die after any write, and may run twice at once: each write fails if the object has changed since it was read, and
// each prefix of its writes leaves a state from which the rule continues. It prints names, and never a Secret's data.
package kubernetes
