package state

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/store"
)

// maxHistoryMarks is the maximum length of History.Marks. The oldest entries are dropped first.
const maxHistoryMarks = 128

// History is a summary of the commands that led to a state. Two nodes compare theirs to
// find out whether they have applied the same commands.
//
// Comparing Raft indexes and terms is not enough, because a majority restored from backups reuses them. However, the
// first command of a controller epoch is unique, since it contains the controller's id and a timestamp, and a
// controller writes each index only once. So nodes have the same state if they agree on where each epoch began and
// ended, and on which commands they refused.
//
// A History is immutable. The zero value means unknown, and is treated as compatible with every other History.
type History struct {
	Applied uint64 `json:"applied"`
	// Marks are sorted by index. The first only says where the history begins.
	Marks []HistoryMark `json:"marks"`
}

// HistoryMark identifies a command that began a controller epoch or was refused. Nodes compare marks to detect
// divergence.
type HistoryMark struct {
	Index uint64 `json:"index"`
	// Previous is the Raft index of the preceding command. Any entries between Previous and Index are internal to Raft.
	Previous uint64                  `json:"previous"`
	Epoch    cluster.ControllerEpoch `json:"epoch"` // the image's controller epoch after the command
	Sum      uint32                  `json:"sum"`   // checksum of the command's bytes
	Refused  bool                    `json:"refused,omitempty"`
}

// DivergesFrom reports whether the two histories have diverged, that is, neither can be a prefix of the other.
func (h History) DivergesFrom(o History) bool {
	if len(h.Marks) == 0 || len(o.Marks) == 0 {
		return false
	}
	from, to := max(h.Marks[0].Index, o.Marks[0].Index), min(h.Applied, o.Applied)
	return !slices.Equal(h.marksBetween(from, to), o.marksBetween(from, to)) || h.contradicts(o) || o.contradicts(h)
}

// IsAheadOfControllerLog reports whether h is in the controller's epoch but has applied commands beyond logEnd, the end
// of the controller's Raft log. This detects divergence even if an older release recorded no HistoryMarks.
func (h History) IsAheadOfControllerLog(controller History, logEnd uint64) bool {
	return len(h.Marks) > 0 && h.lastMark().Epoch == controller.lastMark().Epoch && h.Applied > logEnd
}

// HasAppliedLastMarkOf reports whether h has applied the Raft index of o's newest HistoryMark. It is true for an
// unknown history.
func (h History) HasAppliedLastMarkOf(o History) bool {
	return len(h.Marks) == 0 || len(o.Marks) == 0 || h.Applied >= o.lastMark().Index
}

func (h History) lastMark() HistoryMark { return h.Marks[len(h.Marks)-1] }

// epochAt returns the controller epoch at a Raft index. For an index before the history begins, it returns the first
// known epoch.
func (h History) epochAt(index uint64) cluster.ControllerEpoch {
	epoch := h.Marks[0].Epoch
	for _, m := range h.Marks {
		if m.Index <= index {
			epoch = m.Epoch
		}
	}
	return epoch
}

// marksBetween returns the marks after from, up to and including to.
func (h History) marksBetween(from, to uint64) []HistoryMark {
	return slices.DeleteFunc(slices.Clone(h.Marks), func(m HistoryMark) bool { return m.Index <= from || m.Index > to })
}

// contradicts reports whether h's marks show that o has diverged: either o's last command is at an index where h has no
// command, or h had a higher controller epoch than o at an index that both have applied.
func (h History) contradicts(o History) bool {
	return slices.ContainsFunc(h.Marks, func(m HistoryMark) bool {
		return (m.Previous < o.Applied && o.Applied < m.Index) || (m.Index <= o.Applied && m.Epoch > o.epochAt(m.Index))
	})
}

// withCommand returns the history after a command that has led to img.
func (h History) withCommand(img *image.Image, data []byte, refused bool) History {
	if refused || img.ControllerEpoch() != h.lastMark().Epoch {
		// Use the IEEE polynomial: each command ends with its own CRC32C, so the CRC32C of every whole command is the same.
		m := HistoryMark{
			Index:    img.Index(),
			Previous: h.Applied,
			Epoch:    img.ControllerEpoch(),
			Sum:      crc32.ChecksumIEEE(data),
			Refused:  refused,
		}
		h.Marks = append(slices.Clone(h.Marks[max(0, len(h.Marks)+1-maxHistoryMarks):]), m)
	}
	h.Applied = img.Index()
	return h
}

// write adds h to the batch. It rewrites the marks only if they differ from the stored history, before.
func (h History) write(b *store.Batch, before History) {
	b.Set(store.HistoryIndexKey(), binary.BigEndian.AppendUint64(nil, h.Applied))
	// Also write the marks if readHistory has just started a new history, which exists only in memory.
	if h.lastMark() != before.lastMark() || before.Applied == before.Marks[0].Index {
		marks, _ := json.Marshal(h.Marks) // numbers always encode
		b.Set(store.HistoryMarksKey(), marks)
	}
}

// readHistory reads the stored History that belongs to img. If an older release has applied commands without updating
// the History, it returns a new History that starts at img's index.
func readHistory(r store.Reader, img *image.Image) (History, error) {
	h := History{Applied: img.Index()}
	marked, _, err := r.Get(store.HistoryIndexKey())
	if err != nil || !slices.Equal(marked, binary.BigEndian.AppendUint64(nil, h.Applied)) {
		h.Marks = []HistoryMark{{Index: h.Applied, Previous: h.Applied, Epoch: img.ControllerEpoch()}}
		return h, err
	}
	marks, _, err := r.Get(store.HistoryMarksKey())
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(marks, &h.Marks)
}

// History returns the history of the latest image. It never waits for the disk.
func (s *State) History() History { return *s.history.Load() }
