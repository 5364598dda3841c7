package classic

import (
	"fmt"
	"time"

	"strandline/broker/group"
)

// Record encodes the group's metadata record. The group must be Stable or Empty.
func (g *Group) Record() group.Record { return group.MetadataRecord(g.id, g.snapshot()) }

// snapshot returns the group in its stored form.
func (g *Group) snapshot() group.Metadata {
	m := group.Metadata{
		ProtocolType: g.protocolType,
		Generation:   g.generation,
		Protocol:     g.protocol,
		Leader:       g.leader,
		StateTime:    g.stateTime,
	}
	for _, o := range g.members {
		m.Members = append(m.Members, group.MemberMetadata{
			MemberID:         o.id,
			InstanceID:       o.instance,
			Client:           o.client,
			RebalanceTimeout: o.rebalanceTimeout,
			SessionTimeout:   o.sessionTimeout,
			Subscription:     o.metadata(g.protocol),
			Assignment:       o.assignment,
		})
	}
	return m
}

// Load rebuilds a group from its last metadata record, or returns a simple group if there
// is none. Members get a full session timeout, and must rejoin if they exceed the size
// limit. Errors: group.ErrMalformedRecord, group.ErrUnknownRecord.
func Load(cfg Config, id string, now time.Time, records []group.Record) (*Group, error) {
	g := New(cfg, id, now)
	var value []byte
	for _, r := range records {
		if k, err := group.ParseRecordKey(r.Key); err == nil && k == group.MetadataKey(id) {
			value = r.Value
		}
	}
	if value == nil {
		return g, nil
	}
	metadata, err := group.ParseMetadata(value)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", id, err)
	}
	g.restore(now, metadata)
	return g, nil
}

func (g *Group) restore(now time.Time, metadata group.Metadata) {
	g.stored, g.stateTime = &metadata, metadata.StateTime
	g.generation = metadata.Generation
	g.protocolType = metadata.ProtocolType
	g.protocol = metadata.Protocol
	for _, o := range metadata.Members {
		if g.byID[o.MemberID] != nil || g.static[o.InstanceID] != nil {
			continue
		}
		m := &member{
			id:               o.MemberID,
			instance:         o.InstanceID,
			client:           o.Client,
			rebalanceTimeout: o.RebalanceTimeout,
			sessionTimeout:   o.SessionTimeout,
			protocols:        []group.Protocol{{Name: metadata.Protocol, Metadata: o.Subscription}},
			assignment:       o.Assignment,
		}
		g.add(m, metadata.ProtocolType)
		g.renewSession(now, m, m.sessionTimeout)
	}
	if g.byID[metadata.Leader] != nil {
		g.leader = metadata.Leader
	}
	if len(g.members) > 0 {
		g.state = group.Stable
		g.watch.on = true
	}
	g.updateSubscribedTopics()
	if len(g.members) > g.cfg.MaxSize {
		g.prepareRebalance(&eventEffects{now: now})
	}
}
