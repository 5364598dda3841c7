// Package chaos runs a seeded workload and fault schedule against a cluster, heals
// it, and audits what is left. The cluster may be simulated or made of processes.
//
//	plan := chaos.NewPlan(seed)
//	var recorder history.Recorder
//	chaos.Run(plan, newCluster(plan), &recorder)
//	violations := history.Check(recorder.Events())
//
// The seed fixes the cluster's shape, the records and the faults. A fault aims at a
// role, such as a partition's leader. Scheduling and election timers are not seeded,
// so a failure may need several runs of its seed to show again.
package chaos

import (
	"context"
	"fmt"
	"net"
	"time"

	"strandline/internal/disk"
)

// Cluster is Plan.Nodes machines with ids from 1, none of them started yet. They have
// Plan.Settings and share an object store. Address and Dial are called from several
// goroutines, the other methods from the one that called Run.
type Cluster interface {
	// Address returns the host:port at which a node serves clients.
	Address(node int32) string
	// Dial connects a client.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// Start starts a node that is down, and does not wait until it is ready. With
	// alone, it is configured as a lone broker at the same address.
	Start(node int32, alone bool)
	// Exited returns why a started node has ended by itself, or nil.
	Exited(node int32) error
	// Supports reports whether Inject knows a kind. Kill and Stop are required.
	Supports(Kind) bool
	// Inject applies a fault.
	Inject(Fault)
	// Heal ends all lasting faults. It starts no node.
	Heal()
	// Files returns a node's log directories and their file system.
	Files(node int32) (disk.FS, []string)
}

// Kind is a kind of fault.
type Kind string

// Faults that leave a node down when Inject returns. The node may have exited already.
const (
	Kill      Kind = "kill"       // SIGKILL, also of a frozen node
	Stop      Kind = "stop"       // SIGTERM, never of a frozen node or one whose disk hangs
	PowerLoss Kind = "power-loss" // the machine falls silent and loses what is not synced
	Wipe      Kind = "wipe"       // all directories of a node that is down are emptied
)

// Faults that last until Heal.
const (
	Freeze             Kind = "freeze"               // SIGSTOP
	Cut                Kind = "cut"                  // no traffic between Node and Peer; clients reach both
	CutOneWay          Kind = "cut-one-way"          // no bytes from Node to Peer
	Slow               Kind = "slow"                 // a delay of Amount between Node and Peer
	Refuse             Kind = "refuse"               // connections between Node and Peer are reset, and new ones refused
	DropControllerPort Kind = "drop-controller-port" // no traffic on connections from Peer to that port of Node
	DropBrokerPort     Kind = "drop-broker-port"     // the same for the inter-broker port
	HangDisk           Kind = "hang-disk"            // calls to Disk do not return
	SlowDisk           Kind = "slow-disk"            // calls to Disk take Amount
	FailDisk           Kind = "fail-disk"            // a log directory answers EIO; the node is killed before Heal
	FillDisk           Kind = "fill-disk"            // the log directories have no space
	StoreDown          Kind = "store-down"           // the store refuses Node, or every node
	StoreSlow          Kind = "store-slow"           // calls to the store take Amount
	StoreFlaky         Kind = "store-flaky"          // some calls fail, before or after their effect
	SegmentsLost       Kind = "segments-lost"        // Node finds no segment object when it reads one
	PutsFail           Kind = "puts-fail"            // Node cannot write bundles
	GetsFail           Kind = "gets-fail"            // Node cannot read bundles
	GetsDamaged        Kind = "gets-damaged"         // Node reads a wrong byte in each bundle
	BundlesVanish      Kind = "bundles-vanish"       // every bundle is deleted, and so is each one that Node writes
	// work that reaches Step waits; Inject waits for that briefly, and ends an earlier Hold
	Hold      Kind = "hold"
	ClockJump Kind = "clock-jump" // the wall clock is off by Amount
)

// Reset breaks a node's open connections, once.
const Reset Kind = "reset"

// BreakFetch breaks one of the connections on which a node follows a leader. An end may notice only at its timeout.
const BreakFetch Kind = "break-fetch"

// Disk names some of a machine's storage.
type Disk string

// What a HangDisk or SlowDisk may strike.
const (
	MetadataDisk Disk = "the metadata disk"
	OneLogDir    Disk = "one log directory"
	AllLogDirs   Disk = "all log directories"
	AllDisks     Disk = "all disks"
	TopicFiles   Disk = "one topic's files" // those of Fault.Topic
)

// Fault is one fault on one node.
type Fault struct {
	Kind       Kind
	Node, Peer int32
	Amount     time.Duration
	Disk       Disk
	// SyncsOnly spares the other calls to Disk, as the page cache does.
	SyncsOnly bool
	// Abrupt asks for a Kill or PowerLoss this instant. Otherwise the cluster may
	// wait briefly for an awkward moment.
	Abrupt bool
	// LosesAll makes a PowerLoss take all that is not synced, instead of a random part.
	LosesAll bool
	// Topic, if set, suggests that moment: while files of the topic are cut, renamed or removed.
	Topic string
	// Step names a step of an upload or a rewrite.
	Step string
}

func (f Fault) String() string {
	text := fmt.Sprintf("%s node %d", f.Kind, f.Node)
	if f.Peer != 0 {
		text += fmt.Sprintf(" to node %d", f.Peer)
	}
	if f.Disk != "" {
		text += fmt.Sprintf(", %s", f.Disk)
	}
	if f.Step != "" {
		text += " at " + f.Step
	}
	if f.SyncsOnly {
		text += ", syncs only"
	}
	if f.Amount != 0 {
		text += fmt.Sprintf(" by %v", f.Amount)
	}
	return text
}
