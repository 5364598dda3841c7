package cluster

import "slices"

// cutsMax bounds a partition's Cuts. Group coordinators store the effect of a cut soon after it, so old ones can go.
const cutsMax = 8

// Cut is an election of a leader that may lack committed records. A lone broker's start after an unclean stop is one.
// So is a recovery that replaces records with those of the object store.
type Cut struct {
	Epoch LeaderEpoch // the leader epoch that the election began
	// Offset is where the records of earlier epochs end. It is NoOffset until a leader has reported it.
	Offset Offset
}

// Cuts holds the latest cuts of a partition, in the order of their epochs. The methods do not change their receiver.
type Cuts []Cut

// WithElection adds a cut whose offset is not known yet.
func (c Cuts) WithElection(epoch LeaderEpoch) Cuts {
	kept := c.Through(epoch - 1)
	kept = kept[max(0, len(kept)+1-cutsMax):]
	return append(slices.Clip(kept), Cut{Epoch: epoch, Offset: NoOffset})
}

// WithOffset fills in the offset of a cut, unless it is known. Earlier cuts that are no lower then have no effect of
// their own, and are dropped.
func (c Cuts) WithOffset(found Cut) Cuts {
	at := slices.Index(c, Cut{Epoch: found.Epoch, Offset: NoOffset})
	if at < 0 || found.Offset < 0 {
		return c
	}
	c = slices.Clone(c)
	c[at] = found
	return slices.DeleteFunc(c, func(cut Cut) bool { return cut.Epoch < found.Epoch && cut.Offset >= found.Offset })
}

// Through returns the cuts up to and including an epoch.
func (c Cuts) Through(epoch LeaderEpoch) Cuts {
	for len(c) > 0 && c[len(c)-1].Epoch > epoch {
		c = c[:len(c)-1]
	}
	return c
}

// LastEpoch returns the epoch of the latest cut, or 0. No cut has epoch 0, in which a partition is created.
func (c Cuts) LastEpoch() LeaderEpoch {
	if len(c) == 0 {
		return 0
	}
	return c[len(c)-1].Epoch
}

// Limit lowers an offset to the lowest cut from an epoch on. final is false if such a cut's offset is not known yet.
func (c Cuts) Limit(offset Offset, from LeaderEpoch) (_ Offset, final bool) {
	final = true
	for _, cut := range c {
		switch {
		case cut.Epoch < from:
		case cut.Offset == NoOffset:
			final = false
		default:
			offset = min(offset, cut.Offset)
		}
	}
	return offset, final
}

// Unknown returns the epochs of the cuts whose offsets are not known yet.
func (c Cuts) Unknown() (epochs []LeaderEpoch) {
	for _, cut := range c {
		if cut.Offset == NoOffset {
			epochs = append(epochs, cut.Epoch)
		}
	}
	return epochs
}

// EndsLaterTxn reports whether a marker with this epoch must belong to a later transaction than one whose records have
// the given epoch. A marker is one epoch ahead of its own records under transaction version 2, and if it fences.
func (e ProducerEpoch) EndsLaterTxn(records ProducerEpoch, commit bool, txnVersion int16) bool {
	if commit && txnVersion < 2 {
		return e > records
	}
	return e-1 > records
}
