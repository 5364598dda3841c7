// Package handover has the call by which the controller prepares a planned change of leader. It asks the leader to
// pause its appends. The leader answers once its followers have every record, and only then the controller elects.
//
// Owns: the messages of that call, its time limits, and the rules that say when followers are far enough. The messages
// travel as JSON, so a release may add fields but never renames one. Package controller decides when to ask, and
// broker/stepdown answers.
//
// It is pure. Goroutines: none.
//
// The reasons are in docs/decisions/0047-planned-leader-changes.md.
package handover
