// Package simulation runs seeded faults against whole clusters on a fake clock.
//
// Each seed runs in a child process that holds all brokers of its cluster. A panic or
// a deadlock then ends one seed only, and no sync.Pool carries a channel from one
// synctest bubble into the next.
package simulation
