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
)

// memberMetadataBytesMax bounds the size of a member's id plus its metadata record.
const memberMetadataBytesMax = math.MaxInt16

func invalidRequest(format string, args ...any) error {
	return fmt.Errorf("%w: %s", group.ErrInvalidRequest, fmt.Sprintf(format, args...))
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
		return invalidRequest("not a member epoch")
	case req.MemberEpoch == group.LeaveStaticEpoch && req.InstanceID == nil:
		return invalidRequest("only a static member can leave for a time")
	case joins != (req.Topology != nil):
		return invalidRequest("a member sends its topology when it joins, and only then")
	case req.Owned != nil && (slices.ContainsFunc(req.Owned.Active, long) || slices.ContainsFunc(req.Owned.Standby, long)):
		return invalidRequest("the id of a subtopology takes more than %d bytes", subtopologyIDBytesMax)
	case !joins:
		return nil
	case req.RebalanceTimeout < 0:
		return invalidRequest("a rebalance timeout is missing")
	case req.Owned == nil || len(req.Owned.Active)+len(req.Owned.Standby) > 0:
		return invalidRequest("a member that joins has no tasks")
	}
	return cmp.Or(req.Topology.check(), req.Topology.checkIDLengthsAndUniqueInputs())
}

// Heartbeat adds, refreshes or removes a member. req must have passed Check, and none of its
// memory is kept. The caller sends the response once the records are committed.
//
// Errors: ErrInvalidRequest, ErrGroupMaxSize, ErrUnknownMember, ErrFencedMemberEpoch (the
// member gives up its tasks and joins again), ErrUnreleasedInstance, ErrFencedInstance.
func (g *Group) Heartbeat(now time.Time, env Env, req Request) (Response, []group.Record, error) {
	e := &groupUpdate{Group: g, Env: env, now: now}
	run := e.heartbeat
	if req.MemberEpoch < 0 {
		run = e.leave
	}
	resp, err := run(req)
	return resp, e.records, err
}

// leave removes a member. A static member that will return keeps its tasks until its session expires.
func (e *groupUpdate) leave(req Request) (Response, error) {
	m, err := e.FindMember(req.MemberID, stringOrEmpty(req.InstanceID), false)
	if err != nil {
		return Response{}, err
	}
	if req.Shutdown {
		e.shutdownBy = cmp.Or(e.shutdownBy, m.ID)
	}
	if req.MemberEpoch == group.LeaveEpoch {
		e.removeMembers(m)
	} else {
		e.putRecord(recordTypes.Current, m.ID, m.AssignmentAfterStaticLeave())
	}
	return Response{MemberEpoch: req.MemberEpoch}, nil
}

func (e *groupUpdate) heartbeat(req Request) (Response, error) {
	claim := roster.HeartbeatSender{MemberID: req.MemberID, InstanceID: stringOrEmpty(req.InstanceID), Epoch: req.MemberEpoch}
	var owned roster.Assignment
	if req.Owned != nil {
		owned = e.names.tasksToPartitions(*req.Owned)
		claim.Owned = owned.List()
	}
	m, err := e.ResolveSender(claim, e.Config.MaxSize, nil)
	if err != nil {
		return Response{}, err
	}
	about := updatedMetadata(m.memberValue, req).Encode()
	if n := len(req.MemberID) + len(about); n > memberMetadataBytesMax {
		return Response{}, invalidRequest("the member's ids, endpoint and tags take %d bytes, at most %d are allowed", n, memberMetadataBytesMax)
	}
	if err := cmp.Or(e.checkTasks(m, req.Owned), e.setOrCheckTopology(req.Topology)); err != nil {
		return Response{}, err
	}
	if e.Empty() {
		e.initialDelayEnd = e.now.Add(e.Config.InitialDelay)
	}
	had := m.Assigned
	m = e.updateMember(m, req, about)
	if req.Shutdown {
		e.shutdownBy = cmp.Or(e.shutdownBy, m.ID)
	}
	if !e.now.Before(e.initialDelayEnd) && e.NeedsNewTargetAssignment(e.now, e.Config.AssignmentInterval) {
		e.updateTargetAssignment()
	}
	e.reconcile(m, claim.Owned)
	m.Session = e.ArmDeadline(e.now.Add(e.Config.SessionTimeout))

	resp := Response{MemberEpoch: m.Epoch, Config: e.Config, Statuses: e.statuses(m), Missing: e.layout.missing}
	// Also resend the assignment if the member's reported tasks differ from it, since the member may have missed a response.
	if req.MemberEpoch == group.JoinEpoch || !had.Equal(m.Assigned) || owned != nil && !owned.Equal(m.Assigned.Assignment()) {
		resp.Assignment = new(e.names.partitionsToTasks(m.Assigned.Assignment()))
	}
	e.updateEndpoints()
	if e.endpointEpoch != req.EndpointEpoch {
		resp.Endpoints = e.endpoints
	}
	resp.EndpointEpoch = e.endpointEpoch
	return resp, nil
}

// checkTasks rejects reported tasks that are not in the topology, unless the member still has to revoke them.
func (e *groupUpdate) checkTasks(m *member, owned *Assignment) error {
	if owned == nil || e.topology == nil {
		return nil
	}
	e.updateTopologyLayout(e.Topics)
	if e.layout.problem != nil {
		return nil
	}
	for _, t := range slices.Concat(owned.Active, owned.Standby) {
		id := e.names.ids[t.Subtopology]
		if n := e.layout.tasks[t.Subtopology]; (t.Partition < 0 || t.Partition >= n) && !m.holdsTask(active.setOnTopicID(id), t.Partition) && !m.holdsTask(standby.setOnTopicID(id), t.Partition) {
			return invalidRequest("subtopology %.100q has %d tasks, and none of the number %d", t.Subtopology, n, t.Partition)
		}
	}
	return nil
}

// setOrCheckTopology stores the first member's topology. Later members must send the same topology or an older epoch.
func (e *groupUpdate) setOrCheckTopology(t *Topology) error {
	switch {
	case t == nil:
	case e.topology == nil:
		own, err := e.names.decodeRecordValue(group.StreamsTopologyRecord, t.sorted().Encode())
		if err != nil {
			return err
		}
		e.putRecord(group.StreamsTopologyRecord, "", own)
	case t.Epoch >= e.topology.Epoch && !bytes.Equal(t.sorted().Encode(), e.topology.Encode()):
		return invalidRequest("the topology differs from that of group %q, which cannot change; "+
			"use a new application.id, or stop the application, save its offsets and delete the group", e.ID())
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

// updateMember stores a member's metadata, and bumps the group epoch if the change affects the target assignment. old may be a
// static member that the sender replaces.
func (e *groupUpdate) updateMember(old *member, req Request, encodedMetadata []byte) *member {
	m := old
	was := old.memberValue
	isNew := e.Members[old.ID] == nil
	if replaces := old.ID != req.MemberID || old.Epoch == group.LeaveStaticEpoch; replaces || isNew || !bytes.Equal(encodedMetadata, was.Encode()) {
		own, _ := e.names.decodeRecordValue(recordTypes.Member, encodedMetadata) // decode to get a copy that does not alias the request
		if replaces {
			e.ReplaceStaticMember(e.putRecord, old, strings.Clone(req.MemberID), own)
		} else {
			e.putRecord(recordTypes.Member, old.ID, own)
		}
		m = e.Members[req.MemberID]
	}
	if req.Offsets != nil {
		m.offsets = e.knownTaskOffsets(req.Offsets)
	}
	if req.EndOffsets != nil {
		m.endOffsets = e.knownTaskOffsets(req.EndOffsets)
	}
	e.bumpEpoch(isNew || m.process != was.process || !slices.Equal(m.tags, was.tags))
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

func (e *groupUpdate) statuses(m *member) (list []Status) {
	add := func(code StatusCode, format string, args ...any) {
		list = append(list, Status{code, fmt.Sprintf(format, args...)})
	}
	if m.topologyEpoch < e.topology.Epoch {
		add(StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", m.topologyEpoch, e.topology.Epoch)
	}
	if e.now.Before(e.initialDelayEnd) {
		add(AssignmentDelayed, "The assignment waits for the initial rebalance delay.")
	} else if e.Target.Epoch < e.Epoch {
		add(AssignmentDelayed, "The assignment waits for the assignment interval.")
	}
	if e.layout.problem != nil {
		list = append(list, *e.layout.problem)
	}
	if e.shutdownBy != "" {
		add(ShutdownApplication, "Member %s had a fatal error and asked the whole application to shut down.", e.shutdownBy)
	}
	missing := slices.DeleteFunc(slices.Clone(e.Config.ZoneTags), func(key string) bool {
		return slices.ContainsFunc(m.tags, func(tag KeyValue) bool { return tag.Key == key })
	})
	if len(missing) > 0 {
		add(MissingClientTags, "Standbys are spread over client tags that the member lacks: %v. Set client.tag.NAME in the application.", missing)
	}
	return list
}

// updateEndpoints rebuilds the list of partitions that each interactive-query endpoint serves. The endpoint epoch is a hash of
// that list, so it stays valid when the coordinator changes.
func (e *groupUpdate) updateEndpoints() {
	if e.endpoints != nil {
		return
	}
	e.endpoints = []EndpointPartitions{}
	topics := roster.CacheTopics(e.Topics)
	for _, id := range e.MemberIDs() {
		if m := e.Members[id]; m.endpoint != nil {
			e.endpoints = append(e.endpoints, EndpointPartitions{*m.endpoint, e.inputPartitionsOf(topics, m, active), e.inputPartitionsOf(topics, m, standby)})
		}
	}
	e.endpointEpoch = int32(hashOf(e.endpoints) % math.MaxInt32)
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
			if n, _ := slices.BinarySearch(tasks, t.Partitions); n > 0 { // an input topic may have fewer partitions than its subtopology has tasks
				list = append(list, Partitions{name, tasks[:n]})
			}
		}
	}
	return list
}
