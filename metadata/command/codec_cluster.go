package command

import (
	"strandline/internal/cluster"
	"strandline/internal/varint"
	"strandline/metadata/request"
)

// appendVersion2Fields appends the extra fields of a version 2 record, which follow its version 1 payload.
func appendVersion2Fields(b []byte, rec Record) []byte {
	switch v := rec.(type) {
	case BrokerRegistered:
		b = AppendStrings(b, v.Defaults)
	case PartitionsAdded:
		for _, p := range v.Partitions {
			b = varint.Int(b, int64(p.MinISR))
		}
	case PartitionsChanged:
		for _, c := range v.Changes {
			b = varint.Bool(b, c.Layout != nil)
			if l := c.Layout; l != nil {
				b = AppendDirs(AppendBrokers(b, l.Replicas), l.Dirs)
				b = AppendBrokers(AppendBrokers(b, l.Adding), l.Removing)
				b = varint.Int(AppendCopies(b, l.OutOfSync), int64(l.MinISR))
			}
		}
	case SegmentChanged:
		b = appendEventVersion2Fields(b, v.Event)
	}
	return b
}

// readVersion2Fields reads what appendVersion2Fields wrote.
func readVersion2Fields(r *varint.Reader, rec Record) Record {
	switch v := rec.(type) {
	case BrokerRegistered:
		v.Defaults = ReadStrings(r)
		return v
	case PartitionsAdded:
		for n := range v.Partitions {
			v.Partitions[n].MinISR = r.Int32()
		}
	case PartitionsChanged:
		for n := range v.Changes {
			if r.Bool() {
				v.Changes[n].Layout = &Layout{
					Replicas:  ReadBrokers(r),
					Dirs:      ReadDirs(r),
					Adding:    ReadBrokers(r),
					Removing:  ReadBrokers(r),
					OutOfSync: ReadCopies(r),
					MinISR:    r.Int32(),
				}
			}
		}
	case SegmentChanged:
		v.Event = readEventVersion2Fields(r, v.Event)
		return v
	}
	return rec
}

// AppendCopies appends the encoding of a list of (broker id, log directory id) pairs to b.
func AppendCopies(b []byte, copies []Copy) []byte {
	b = varint.Uint(b, uint64(len(copies)))
	for _, c := range copies {
		b = append(varint.Int(b, int64(c.Broker)), c.Dir[:]...)
	}
	return b
}

// ReadCopies reads what AppendCopies wrote.
func ReadCopies(r *varint.Reader) []Copy {
	var copies []Copy
	for range r.Count(17) {
		copies = append(copies, Copy{Broker: readBroker(r), Dir: r.ID()})
	}
	return copies
}

// AppendNode appends the encoding of a metadata quorum member's registration to b.
func AppendNode(b []byte, n request.Node) []byte {
	b = append(varint.Int(b, int64(n.ID)), n.Directory[:]...)
	b = varint.Uint(b, uint64(len(n.Roles)))
	for _, role := range n.Roles {
		b = varint.String(b, role)
	}
	b = varint.String(varint.String(varint.String(b, n.Address), n.Admin), n.Version)
	return varint.Bool(varint.Int(b, int64(n.MaxLevel)), n.Demoted)
}

// ReadNode reads what AppendNode wrote.
func ReadNode(r *varint.Reader) request.Node {
	n := request.Node{ID: readBroker(r), Directory: r.ID()}
	for range r.Count(1) {
		n.Roles = append(n.Roles, r.String())
	}
	n.Address, n.Admin, n.Version = r.String(), r.String(), r.String()
	n.MaxLevel, n.Demoted = cluster.FeatureLevel(r.Int16()), r.Bool()
	return n
}

// AppendMovement appends the encoding of m (the state of rebalances, drained brokers and cordoned directories) to b.
func AppendMovement(b []byte, m request.Movement) []byte {
	b = varint.Int(varint.Bool(b, m.Rebalancing), m.Rate)
	b = varint.Int(AppendBrokers(b, m.Drained), int64(m.Voters))
	b = AppendDirs(AppendBrokers(b, m.Balanced), m.Cordoned)
	b = varint.Uint(b, uint64(len(m.Moving)))
	for _, move := range m.Moving {
		b = varint.Int(append(b, move.Partition.Topic[:]...), int64(move.Partition.Partition))
		b = AppendBrokers(AppendBrokers(b, move.From), move.To)
	}
	return b
}

// ReadMovement reads what AppendMovement wrote.
func ReadMovement(r *varint.Reader) request.Movement {
	m := request.Movement{
		Rebalancing: r.Bool(),
		Rate:        r.Int(),
		Drained:     ReadBrokers(r),
		Voters:      r.Int32(),
		Balanced:    ReadBrokers(r),
		Cordoned:    ReadDirs(r),
	}
	for range r.Count(19) {
		m.Moving = append(m.Moving, request.Move{
			Partition: readTopicPartition(r),
			From:      ReadBrokers(r),
			To:        ReadBrokers(r),
		})
	}
	return m
}
