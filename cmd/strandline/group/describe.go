package group

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
)

type groupDescribeFlags struct {
	*client.Flags
	members, offsets, all bool
}

func newGroupDescribe(c *client.Flags) *cobra.Command {
	f := &groupDescribeFlags{Flags: c}
	cmd := &cobra.Command{
		Use: "describe GROUP...", Short: "Show a group's state, members, committed offsets and lag",
		Args: func(cmd *cobra.Command, args []string) error {
			if !f.all {
				return someGroups(cmd, args)
			}
			return usage.ExactArgs(0, "no group name beside --all")(cmd, args)
		},
		Long: "Show a group's state and, for each partition that it has committed or reads, the\n" +
			"committed offset, the end of the log, the lag and the member that reads it.\n" +
			"Partitions without a committed offset have no lag, and are named below the table.\n" +
			"A share group also shows held records, retries, dead letters and the age of the\n" +
			"oldest unfinished record.\n" +
			"-o json has the members as well, one object a group.",
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args) },
	}
	cmd.Flags().BoolVar(&f.all, "all", false, "describe every group")
	cmd.Flags().BoolVar(&f.members, "members", false, "show the members and their partitions")
	cmd.Flags().BoolVar(&f.offsets, "offsets", false, "show the offsets (the default without --members)")
	return cmd
}

// Group is one line of group describe. Classic groups have no epochs.
type Group struct {
	Group           string      `json:"group"`
	Type            string      `json:"type"`
	State           string      `json:"state"`
	ProtocolType    string      `json:"protocolType"`
	Assignor        string      `json:"assignor"`
	Epoch           *int32      `json:"epoch,omitempty"`
	AssignmentEpoch *int32      `json:"assignmentEpoch,omitempty"`
	Coordinator     Coordinator `json:"coordinator"`
	Members         []Member    `json:"members"`
	Offsets         []Offset    `json:"offsets"`
	TotalLag        int64       `json:"totalLag"` // of the partitions with a known lag
	// Uncommitted has what TotalLag leaves out of the topics that the group has committed or reads.
	Uncommitted []Uncommitted `json:"uncommitted,omitempty"`
	// Queue sums the queues of a share group. QueueError says why it is missing or incomplete.
	Queue      *report.QueueWork `json:"queue,omitempty"`
	QueueError string            `json:"queueError,omitempty"`
	// Error says why the members or the offsets of a listed group are unknown.
	Error string `json:"error,omitempty"`
	// OffsetsErr is set if the committed offsets are unknown.
	OffsetsErr error `json:"-"`
	// UncommittedErr is set if Uncommitted is unknown.
	UncommittedErr error `json:"-"`
}

type Coordinator struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	Port int32  `json:"port"`
}

type Member struct {
	MemberID         string       `json:"memberId"`
	InstanceID       *string      `json:"instanceId"`
	ClientID         string       `json:"clientId"`
	Host             string       `json:"host"`
	Epoch            *int32       `json:"epoch,omitempty"`
	Assignment       []Assignment `json:"assignment"`
	TargetAssignment []Assignment `json:"targetAssignment,omitempty"`
	Tasks            *Tasks       `json:"tasks,omitempty"`
}

type Assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// Offset is a group's position in one partition. Lag needs both Committed and
// LogEnd. Error says why one of them could not be read.
type Offset struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Committed   output.Known `json:"committedOffset"`
	LeaderEpoch output.Known `json:"leaderEpoch"`
	Metadata    string       `json:"metadata"`
	LogEnd      output.Known `json:"logEndOffset"`
	Lag         output.Known `json:"lag"`
	MemberID    *string      `json:"memberId"`
	InstanceID  *string      `json:"instanceId"`
	ClientID    *string      `json:"clientId"`
	Host        *string      `json:"host"`
	Error       string       `json:"error,omitempty"`
	Unread      Unread       `json:"-"` // set by AddAges
	// Queue is set for a share group. Committed is then the start offset.
	Queue *report.QueueWork `json:"queue,omitempty"`
}

func (f *groupDescribeFlags) run(ctx context.Context, names []string) error {
	describe := f.named
	if f.all {
		describe = f.every
	}
	groups, failed, err := describe(ctx, names)
	if err != nil {
		return err
	}
	if f.JSON() {
		err = output.PrintJSON(groups)
	} else {
		err = f.printText(groups)
	}
	return errors.Join(err, failed)
}

func (f *groupDescribeFlags) showsOffsets() bool { return f.offsets || !f.members || f.JSON() }

// needsLag is also true for the members of a share group, which show their held records.
func (f *groupDescribeFlags) needsLag(groups []Group) bool {
	return f.showsOffsets() || slices.ContainsFunc(groups, func(g Group) bool { return g.IsShare() })
}

// named describes the given groups. It waits for a failover of their coordinators and of
// the leaders of their partitions.
func (f *groupDescribeFlags) named(ctx context.Context, names []string) (groups []Group, failed, err error) {
	slices.Sort(names)
	names = slices.Compact(names)
	err = f.WithGroups(ctx, names[0], func(ctx context.Context, conn *client.Connection) (err error) {
		if groups, failed, err = describeGroups(ctx, conn, names); err != nil {
			return err
		}
		if f.FailingOver(failed) {
			return failed
		}
		if !f.needsLag(groups) {
			return nil
		}
		lost := addLag(ctx, conn, f.Timeout, groups)
		for _, g := range groups {
			if g.OffsetsErr != nil {
				return g.OffsetsErr
			}
		}
		addQueues(ctx, conn, lagWait(f.Flags), groups)
		return lost
	})
	return groups, failed, err
}

// every describes all groups. A group that is listed but cannot be described
// keeps what the list says of it, with the reason.
func (f *groupDescribeFlags) every(ctx context.Context, _ []string) (groups []Group, failed, err error) {
	groups, failed = withListed(ctx, f.Flags, nil, nil, func(ctx context.Context, conn *client.Connection, listed []Group) []Group {
		listed = withMembers(ctx, conn, lagWait(f.Flags), listed)
		if f.needsLag(listed) {
			_ = addLag(ctx, conn, lagWait(f.Flags), listed) // each group says what is unknown
			addQueues(ctx, conn, lagWait(f.Flags), listed)
		}
		return listed
	})
	return groups, failed, nil
}

// Describe returns one group with its members and lag. wait bounds each step of the lag.
func Describe(ctx context.Context, conn *client.Connection, wait time.Duration, name string) (Group, error) {
	groups, failed, err := describeGroups(ctx, conn, []string{name})
	if len(groups) == 0 {
		return Group{}, cmp.Or(err, failed)
	}
	_ = addLag(ctx, conn, wait, groups) // the group says what is unknown
	addQueues(ctx, conn, wait, groups)
	return groups[0], nil
}

// withMembers returns the descriptions of listed groups. It drops those that have
// been deleted since.
func withMembers(ctx context.Context, conn *client.Connection, wait time.Duration, listed []Group) (groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	// One denied group would fail the library's whole request, so those are left out.
	coordinators := conn.Admin().FindGroupCoordinators(ctx, namesOf(listed)...)
	var names []string
	for _, g := range listed {
		if coordinators[g.Group].Err == nil {
			names = append(names, g.Group)
		}
	}
	described, refused, err := describeEach(ctx, conn, names)
	for _, g := range listed {
		if d, ok := described[g.Group]; ok {
			groups = append(groups, d)
		} else if why := cmp.Or(client.GroupError(g.Group, coordinators[g.Group].Err, ""), refused[g.Group], err); !errors.Is(why, kerr.GroupIDNotFound) {
			g.Error = client.Explain(why)
			groups = append(groups, g)
		}
	}
	return groups
}

// describeGroups describes groups of any type, in the order of names. failed holds
// the errors of single groups.
func describeGroups(ctx context.Context, conn *client.Connection, names []string) (groups []Group, failed, err error) {
	described, refused, err := describeEach(ctx, conn, names)
	if err != nil {
		return nil, nil, client.GroupError(strings.Join(names, ", "), err, "")
	}
	for _, name := range names {
		switch g, ok := described[name]; {
		case ok:
			groups = append(groups, g)
		case errors.Is(refused[name], kerr.GroupIDNotFound):
			failed = errors.Join(failed, client.GroupError(name, kerr.GroupIDNotFound, ""))
		default:
			failed = errors.Join(failed, refused[name])
		}
	}
	return groups, failed, nil
}

// describeEach puts each group into described or refused, unless it fails as a whole.
func describeEach(ctx context.Context, conn *client.Connection, names []string) (described map[string]Group, refused map[string]error, err error) {
	described, refused = map[string]Group{}, map[string]error{}
	if len(names) == 0 { // the library would describe all groups
		return described, refused, nil
	}
	// A broker without KIP-848 refuses the request: its groups are classic.
	consumers, err := conn.Admin().DescribeConsumerGroups(ctx, names...)
	if err != nil && ctx.Err() != nil || client.ConnectionLost(client.OfOneBroker(err)) {
		return nil, nil, client.OfOneBroker(err)
	}
	var rest []string
	for _, name := range names {
		g, ok := consumers[name]
		switch {
		case !ok || errors.Is(g.Err, kerr.GroupIDNotFound) || errors.Is(g.Err, kerr.UnsupportedVersion):
			rest = append(rest, name)
		case g.Err != nil:
			refused[name] = client.GroupError(name, g.Err, "")
		default:
			described[name] = consumerGroup(g)
		}
	}
	if len(rest) == 0 {
		return described, refused, nil
	}
	classics, err := conn.Admin().DescribeGroups(ctx, rest...)
	if err != nil && len(classics) == 0 {
		return described, refused, client.OfOneBroker(err)
	}
	for _, name := range rest {
		g, ok := classics[name]
		switch {
		case !ok:
			refused[name] = client.GroupError(name, cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "")
		case g.Err == nil && g.State == "Dead":
			refused[name] = kerr.GroupIDNotFound
		case g.Err != nil:
			refused[name] = client.GroupError(name, g.Err, g.ErrMessage)
		default:
			described[name] = classicGroup(g)
		}
	}
	describeShares(ctx, conn, described, refused)
	describeStreams(ctx, conn, described, refused)
	return described, refused, nil
}

func classicGroup(g kadm.DescribedGroup) Group {
	d := Group{
		Group: g.Group, Type: "classic", State: g.State, ProtocolType: g.ProtocolType, Assignor: g.Protocol,
		Coordinator: Coordinator{g.Coordinator.NodeID, g.Coordinator.Host, g.Coordinator.Port}, Members: []Member{}, Offsets: []Offset{},
	}
	for _, m := range g.Members {
		set := kadm.TopicsSet{}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				set.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, Member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, nil, assignment(set), nil, nil})
	}
	return d
}

func consumerGroup(g kadm.DescribedConsumerGroup) Group {
	d := Group{
		Group: g.Group, Type: "consumer", State: g.State, ProtocolType: "consumer", Assignor: g.AssignorName,
		Epoch: &g.Epoch, AssignmentEpoch: &g.AssignmentEpoch,
		Coordinator: Coordinator{g.Coordinator.NodeID, g.Coordinator.Host, g.Coordinator.Port}, Members: []Member{}, Offsets: []Offset{},
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, &m.MemberEpoch, assignment(m.Assignment), assignment(m.TargetAssignment), nil})
	}
	return d
}

func assignment(set kadm.TopicsSet) []Assignment {
	all := []Assignment{}
	for _, t := range set.Sorted() {
		all = append(all, Assignment{t.Topic, t.Partitions})
	}
	return all
}

func (f *groupDescribeFlags) printText(groups []Group) error {
	out := bufio.NewWriter(output.Stdout)
	for i, g := range groups {
		if i > 0 {
			fmt.Fprintln(out)
		}
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintf(w, "group\t%s\ntype\t%s\nstate\t%s\n", output.Shown(g.Group), g.Type, g.State)
		if g.Epoch != nil {
			fmt.Fprintf(w, "epoch\t%d, assignment %d\n", *g.Epoch, *g.AssignmentEpoch)
		}
		members := strconv.Itoa(len(g.Members))
		if g.Members == nil {
			members = "unknown"
		}
		fmt.Fprintf(w, "assignor\t%s\ncoordinator\t%d (%s:%d)\nmembers\t%s\n", output.OrDash(output.Shown(g.Assignor)), g.Coordinator.ID, g.Coordinator.Host, g.Coordinator.Port, members)
		if g.Error != "" {
			fmt.Fprintf(w, "error\t%s\n", g.Error)
		}
		if f.showsOffsets() {
			printOffsets(w, g)
		}
		if (f.members || g.IsShare() && !f.offsets && len(g.Members) > 0) && g.Members != nil {
			printMembers(w, g)
		}
		if err := cmp.Or(w.Flush(), out.Flush()); err != nil {
			return fmt.Errorf("writing standard output: %w", err)
		}
	}
	return nil
}

func printOffsets(w *tabwriter.Writer, d Group) {
	if d.OffsetsErr != nil {
		fmt.Fprintln(w, "total lag\tunknown")
		return
	}
	fmt.Fprintf(w, "total lag\t%s\n", d.lagText())
	if d.IsShare() {
		printQueueTotals(w, d)
		printQueues(w, d)
		return
	}
	if len(d.Offsets) == 0 {
		fmt.Fprintln(w, "\nno offset is committed, and nothing is assigned")
		return
	}
	fmt.Fprintln(w, "\ntopic\tpartition\tcommitted\tlog end\tlag\tmember\tclient\thost")
	var notes output.Footnotes
	for _, o := range d.Offsets {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n", output.Shown(o.Topic), o.Partition, o.Committed, o.LogEnd, o.Lag, textOf(o.MemberID), textOf(o.ClientID), textOf(o.Host))
		notes.Note(o.Topic, o.Partition, o.Error)
	}
	notes.Print(w)
	if d.UncommittedErr != nil {
		fmt.Fprintf(w, "\nthe total lag may leave out partitions: %s\n", client.Explain(d.UncommittedErr))
	} else if len(d.Uncommitted) > 0 {
		fmt.Fprintf(w, "\nno offset is committed, so the total lag leaves out %s\n", d.WithoutCommit())
	}
}

// lagText formats the total lag and counts the partitions whose lag is unknown.
func (d *Group) lagText() string {
	without := map[place]bool{}
	for _, o := range d.Offsets {
		if !o.Lag.OK {
			without[place{o.Topic, o.Partition}] = true
		}
	}
	for _, u := range d.Uncommitted {
		for _, p := range u.Partitions {
			without[place{u.Topic, p}] = true
		}
	}
	unknown := int64(len(without))
	switch {
	case unknown == 0:
		return strconv.FormatInt(d.TotalLag, 10)
	case !d.Lag().OK:
		return "-"
	}
	return fmt.Sprintf("%d, without %s whose lag is not known", d.TotalLag, output.Counted(unknown, "partition"))
}

func printMembers(w *tabwriter.Writer, d Group) {
	if len(d.Members) == 0 {
		fmt.Fprintln(w, "\nno members")
		return
	}
	if d.IsShare() {
		printWorkers(w, d)
		return
	}
	fmt.Fprintln(w, "\nmember\tinstance\tclient\thost\tepoch\tassignment\ttarget")
	for _, m := range d.Members {
		epoch, target := "-", "-"
		if m.Epoch != nil {
			epoch, target = strconv.Itoa(int(*m.Epoch)), assignmentText(m.TargetAssignment)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", output.Shown(m.MemberID), textOf(m.InstanceID), output.OrDash(output.Shown(m.ClientID)), m.Host, epoch, assignmentText(m.Assignment), target)
	}
	printTasks(w, d)
}

func textOf(s *string) string {
	if s == nil {
		return "-"
	}
	return output.OrDash(output.Shown(*s))
}

// assignmentText is an assignment as Apache Kafka's tools write it: a:0,1;b:2.
func assignmentText(all []Assignment) string {
	var topics []string
	for _, t := range all {
		var partitions []string
		for _, p := range t.Partitions {
			partitions = append(partitions, strconv.Itoa(int(p)))
		}
		topics = append(topics, output.Shown(t.Topic)+":"+strings.Join(partitions, ","))
	}
	return output.OrDash(strings.Join(topics, ";"))
}
