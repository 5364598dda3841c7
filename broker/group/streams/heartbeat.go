package streams

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/errkind"
)

// memberMetadataBytesMax bounds the size of a member's id plus its metadata record.
const memberMetadataBytesMax = math.MaxInt16

func invalidRequest(format string, args ...any) error {
	return errkind.Errorf(group.ErrInvalidRequest, format, args...)
}

// Check validates the request without any group state, so it can run on the caller's goroutine. Errors:
// group.ErrInvalidRequest, ErrInvalidTopology.
func (req Request) Check() error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	long := func(t Task) bool { return len(t.Subtopology) > subtopologyIDBytesMax }
	switch joins := req.MemberEpoch == group.JoinEpoch; {
	case blank(&req.MemberID) || blank(req.InstanceID) || blank(req.RackID):
		return invalidRequest("the member id, the instance id or the rack id is blank")
	case req.MemberEpoch < group.LeaveStaticEpoch:
		return invalidRequest("the member epoch is invalid")
	case req.MemberEpoch == group.LeaveStaticEpoch && req.InstanceID == nil:
		return invalidRequest("only a static member can leave for a time")
	case joins != (req.Topology != nil):
		return invalidRequest("a member sends its topology when it joins, and only then")
	case req.Owned != nil &&
		(slices.ContainsFunc(req.Owned.Active, long) || slices.ContainsFunc(req.Owned.Standby, long)):
		return invalidRequest("the id of a subtopology takes more than %d bytes", subtopologyIDBytesMax)
	case !joins:
		return nil
	case req.RebalanceTimeout < 0:
		return invalidRequest("a rebalance timeout is missing")
	case req.Owned == nil || len(req.Owned.Active)+len(req.Owned.Standby) > 0:
		return invalidRequest("a member that joins must send empty lists of tasks")
	}
	return cmp.Or(req.Topology.check(), req.Topology.checkIDLengthsAndUniqueInputs())
}

// Heartbeat adds, refreshes or removes a member. req must have passed Check, and none of its
// memory is kept. The caller sends the response once the records are committed.
//
// Errors: ErrInvalidRequest, ErrGroupMaxSize, ErrUnknownMember, ErrFencedMemberEpoch (the
// member gives up its tasks and joins again), ErrUnreleasedInstance, ErrFencedInstance.
func (g *Group) Heartbeat(now time.Time, env Env, req Request) (Response, group.Effects, error) {
	e := &groupUpdate{Group: g, Env: env, now: now}
	run := e.heartbeat
	if req.MemberEpoch < 0 {
		run = e.leave
	}
	resp, err := run(req)
	return resp, e.fx, err
}

// leave removes a member. A static member that will return keeps its tasks until its session expires.
func (g *groupUpdate) leave(req Request) (Response, error) {
	m, err := g.FindMember(req.MemberID, group.EmptyIfNil(req.InstanceID), false)
	if err != nil {
		return Response{}, err
	}
	if req.Shutdown {
		g.shutdownBy = cmp.Or(g.shutdownBy, m.ID)
	}
	if req.MemberEpoch == group.LeaveEpoch {
		g.removeMembers([]*member{m}, m.cause(group.MemberLeft))
	} else {
		g.putRecord(recordTypes.Current, m.ID, m.AssignmentAfterStaticLeave())
	}
	return Response{MemberEpoch: req.MemberEpoch}, nil
}

func (g *groupUpdate) heartbeat(req Request) (Response, error) {
	claim := roster.HeartbeatSender{
		MemberID:   req.MemberID,
		InstanceID: group.EmptyIfNil(req.InstanceID),
		Epoch:      req.MemberEpoch,
	}
	var owned roster.Assignment
	if req.Owned != nil {
		owned = g.names.tasksToPartitions(*req.Owned)
		claim.Owned = owned.List()
	}
	m, err := g.ResolveSender(claim, g.Config.MaxSize, nil)
	if err != nil {
		return Response{}, err
	}
	about := updatedMetadata(m.memberValue, req).Encode()
	if n := len(req.MemberID) + len(about); n > memberMetadataBytesMax {
		return Response{}, invalidRequest("the member's ids, endpoint and tags take %d bytes, at most %d are allowed",
			n, memberMetadataBytesMax)
	}
	if err := cmp.Or(g.checkTasks(m, req.Owned), g.setOrCheckTopology(req.Topology)); err != nil {
		return Response{}, err
	}
	if g.Empty() {
		g.initialDelayEnd = g.now.Add(g.Config.InitialDelay)
	}
	had := m.Assigned
	m = g.updateMember(m, req, about)
	if req.Shutdown {
		g.shutdownBy = cmp.Or(g.shutdownBy, m.ID)
	}
	if !g.now.Before(g.initialDelayEnd) && g.NeedsNewTargetAssignment(g.now, g.Config.AssignmentInterval) {
		g.updateTargetAssignment()
	}
	g.reconcile(m, claim.Owned)
	m.Session = g.ArmDeadline(g.now.Add(g.Config.SessionTimeout))

	resp := Response{MemberEpoch: m.Epoch, Config: g.Config, Statuses: g.statuses(m), Missing: g.layout.missing}
	// Also resend the assignment if the member's reported tasks differ from it, since the member may have missed a
	// response.
	if req.MemberEpoch == group.JoinEpoch || !had.Equal(m.Assigned) ||
		(owned != nil && !owned.Equal(m.Assigned.Assignment())) {
		resp.Assignment = new(g.names.partitionsToTasks(m.Assigned.Assignment()))
	}
	g.updateEndpoints()
	if g.endpointEpoch != req.EndpointEpoch {
		resp.Endpoints = g.endpoints
	}
	resp.EndpointEpoch = g.endpointEpoch
	return resp, nil
}

// checkTasks rejects reported tasks that are not in the topology, unless the member still has to revoke them.
func (g *groupUpdate) checkTasks(m *member, owned *Assignment) error {
	if owned == nil || g.topology == nil {
		return nil
	}
	g.updateTopologyLayout(g.Topics)
	if g.layout.problem != nil {
		return nil
	}
	for _, t := range slices.Concat(owned.Active, owned.Standby) {
		id := g.names.ids[t.Subtopology]
		if n := g.layout.tasks[t.Subtopology]; (t.Partition < 0 || t.Partition >= n) &&
			!m.holdsTask(active.setOnTopicID(id), t.Partition) && !m.holdsTask(standby.setOnTopicID(id), t.Partition) {
			return invalidRequest("subtopology %.100q has %d tasks, and none of the number %d", t.Subtopology, n, t.Partition)
		}
	}
	return nil
}

// setOrCheckTopology stores the first member's topology. Later members must send the same topology or an older epoch.
func (g *groupUpdate) setOrCheckTopology(t *Topology) error {
	switch {
	case t == nil:
	case g.topology == nil:
		own, err := g.names.decodeRecordValue(group.StreamsTopologyRecord, t.sorted().Encode())
		if err != nil {
			return err
		}
		g.putRecord(group.StreamsTopologyRecord, "", own)
	case t.Epoch >= g.topology.Epoch && !bytes.Equal(t.sorted().Encode(), g.topology.Encode()):
		return invalidRequest("the topology differs from that of group %q, which cannot change; "+
			"use a new application.id, or stop the application, save its offsets and delete the group", g.ID())
	}
	return nil
}

// updatedMetadata returns v updated by req.
func updatedMetadata(v memberValue, req Request) memberValue {
	v.client = req.Client
	v.instance = cmp.Or(req.InstanceID, v.instance)
	v.rack = cmp.Or(req.RackID, v.rack)
	v.process = *cmp.Or(req.ProcessID, &v.process)
	if req.Topology != nil {
		v.topologyEpoch, v.endpoint = req.Topology.Epoch, nil
	}
	v.endpoint = cmp.Or(req.Endpoint, v.endpoint)
	if req.RebalanceTimeout >= 0 {
		v.rebalanceTimeout = req.RebalanceTimeout
	}
	if req.Tags != nil {
		v.tags = req.Tags
	}
	return v
}

// updateMember stores a member's metadata, and bumps the group epoch if the change affects the target assignment. old
// may be a static member that the sender replaces.
func (g *groupUpdate) updateMember(old *member, req Request, encodedMetadata []byte) *member {
	m := old
	was := old.memberValue
	isNew := g.Members[old.ID] == nil
	if replaces := old.ID != req.MemberID || old.Epoch == group.LeaveStaticEpoch; replaces || isNew ||
		!bytes.Equal(encodedMetadata, was.Encode()) {
		// decode to get a copy that does not alias the request
		own, _ := g.names.decodeRecordValue(recordTypes.Member, encodedMetadata)
		if replaces {
			g.ReplaceStaticMember(g.putRecord, old, strings.Clone(req.MemberID), own)
		} else {
			g.putRecord(recordTypes.Member, old.ID, own)
		}
		m = g.Members[req.MemberID]
	}
	if req.Offsets != nil {
		m.offsets = g.knownTaskOffsets(req.Offsets)
	}
	if req.EndOffsets != nil {
		m.endOffsets = g.knownTaskOffsets(req.EndOffsets)
	}
	switch {
	case isNew:
		g.bumpEpoch(m.cause(group.MemberJoined))
	case m.process != was.process || !slices.Equal(m.tags, was.tags):
		g.bumpEpoch(m.cause(group.MemberChanged))
	default:
		g.bumpEpoch()
	}
	return m
}

// knownTaskOffsets copies the task offsets that belong to the topology. A member's state directory may have others.
func (g *Group) knownTaskOffsets(offsets []TaskOffset) (kept []TaskOffset) {
	for _, o := range offsets {
		if id, ok := g.names.ids[o.Subtopology]; ok && len(kept) < topologyTasksMax {
			kept = append(kept, TaskOffset{Task{g.names.subtopology(id), o.Partition}, o.Offset})
		}
	}
	return kept
}

func (g *groupUpdate) statuses(m *member) (list []Status) {
	add := func(code StatusCode, format string, args ...any) {
		list = append(list, Status{code, fmt.Sprintf(format, args...)})
	}
	if m.topologyEpoch < g.topology.Epoch {
		add(StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.",
			m.topologyEpoch, g.topology.Epoch)
	}
	if g.now.Before(g.initialDelayEnd) {
		add(AssignmentDelayed, "The assignment waits for the initial rebalance delay.")
	} else if g.Target.Epoch < g.Epoch {
		add(AssignmentDelayed, "The assignment waits for the assignment interval.")
	}
	if g.layout.problem != nil {
		list = append(list, *g.layout.problem)
	}
	if g.shutdownBy != "" {
		add(ShutdownApplication, "Member %s had a fatal error and asked the whole application to shut down.", g.shutdownBy)
	}
	missing := slices.DeleteFunc(slices.Clone(g.Config.ZoneTags), func(key string) bool {
		return slices.ContainsFunc(m.tags, func(tag KeyValue) bool { return tag.Key == key })
	})
	if len(missing) > 0 {
		add(MissingClientTags,
			"Standbys are spread over client tags that the member lacks: %v. Set client.tag.NAME in the application.",
			missing)
	}
	return list
}

// updateEndpoints rebuilds the list of partitions that each interactive-query endpoint serves. The endpoint epoch is a
// hash of that list, so it stays valid when the coordinator changes.
func (g *groupUpdate) updateEndpoints() {
	if g.endpoints != nil {
		return
	}
	g.endpoints = []EndpointPartitions{}
	topics := roster.CacheTopics(g.Topics)
	for _, id := range g.MemberIDs() {
		if m := g.Members[id]; m.endpoint != nil {
			g.endpoints = append(g.endpoints, EndpointPartitions{
				*m.endpoint, g.inputPartitionsOf(topics, m, active), g.inputPartitionsOf(topics, m, standby),
			})
		}
	}
	g.endpointEpoch = int32(hashOf(g.endpoints) % math.MaxInt32)
}

// inputPartitionsOf lists the input partitions of a member's tasks in one role.
func (g *Group) inputPartitionsOf(topics roster.Topics, m *member, r taskRole) (list []Partitions) {
	for _, s := range g.topology.Subtopologies {
		tasks := m.Assigned.Partitions(r.setOnTopicID(g.names.ids[s.ID]))
		if len(tasks) == 0 {
			continue
		}
		for _, name := range s.Inputs() {
			t, _ := topics.Topic(name)
			// an input topic may have fewer partitions than its subtopology has tasks
			if n, _ := slices.BinarySearch(tasks, t.Partitions); n > 0 {
				list = append(list, Partitions{name, tasks[:n]})
			}
		}
	}
	return list
}
