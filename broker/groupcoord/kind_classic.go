package groupcoord

import (
	"iter"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/broker/group/classic"
)

// classicKind is the kind of the classic protocol, in which the group leader assigns the partitions.
var classicKind = groupKind{
	typ:    group.Classic,
	view:   group.ClassicKind,
	head:   group.GroupMetadataRecord,
	member: group.GroupMetadataRecord,
	load:   loadClassic,
}

func loadClassic(g *Groups, now time.Time, id string, records []group.Record) (liveGroup, error) {
	c, err := classic.Load(g.classic, id, now, records)
	if err != nil {
		return nil, err
	}
	return classicGroup{c}, nil
}

func listClassic(r coordruntime.Reader) iter.Seq2[group.Listing, error] {
	return func(yield func(group.Listing, error) bool) {
		for e, err := range r.Scan([]byte{byte(group.ClassicKind)}) {
			if err != nil {
				yield(group.Listing{}, err)
				return
			}
			k, kerr := group.ParseRecordKey(e.Key)
			m, merr := group.ParseMetadata(e.Value)
			if kerr != nil || merr != nil {
				continue // a request for the group reports the error
			}
			if !yield(group.Listing{
				GroupID:      k.Group,
				ProtocolType: m.ProtocolType,
				State:        group.Empty,
				Type:         group.Classic,
			}, nil) {
				return
			}
		}
	}
}

// classicGroup adapts a classic.Group to the liveGroup interface.
type classicGroup struct{ *classic.Group }

// newSimpleGroup returns an empty classic group without a metadata record. It supplies the offset rules for a group id
// that has only offsets, and becomes a full classic group on the first join.
func (g *Groups) newSimpleGroup(now time.Time, id string) classicGroup {
	return classicGroup{classic.New(g.classic, id, now)}
}

func (classicGroup) Expires() bool { return true }
