// Package groups is the console's list of groups, a group's page, and the reset of its
// offsets. The data and the rules are those of `strandline group`.
package groups
