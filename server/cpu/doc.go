// Package cpu notices that the process is short of CPU time. Such a shortage otherwise shows only as timeouts, which
// look like faults of the network or a disk. The verdict goes to the log and to `cluster status`, and changes nothing
// else.
//
// There are two kinds of evidence. A cgroup's throttling shows a limit that is too low. Go's scheduling latency shows
// busy processors, and a limit that the process cannot see.
//
// Goroutines: one for each Watch.
package cpu
