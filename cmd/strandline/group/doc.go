// Package group is `strandline group`: it lists, describes and deletes consumer groups,
// and resets or deletes their offsets.
package group
