package report

// Paths whose response is an Undo for ?topic=NAME. They need no right on the cluster, and only Kafka listeners serve
// them.
const (
	UndoPath = "/topics/undo"
	// PrepareTrimPath first uploads the records that a trim will delete, and needs Delete on the topic. The parameter
	// starts is a JSON object with each partition's new log start offset, and timeoutMs is the caller's timeout.
	PrepareTrimPath = "/topics/prepare-trim"
)

// Undo says whether a deletion in a topic can be undone.
type Undo struct {
	// WindowMs is the shortest recovery window among the nodes that answered.
	WindowMs int64 `json:"windowMs"`
	// UnknownNodes may have a shorter window: they did not report theirs, and none is set for the whole cluster.
	UnknownNodes []int32 `json:"unknownNodes,omitempty"`
	// Obstacle says why the deletion cannot be undone. It is empty if it can.
	Obstacle string `json:"obstacle,omitempty"`
	// Unsaved names the records that were not uploaded in time.
	Unsaved string `json:"unsaved,omitempty"`

	// Compacted says that the topic's policy has compact. CompactedWindowMs replaces WindowMs for the records of such
	// a topic, unless the whole topic is deleted. Release 0.15 has one window for both, and omits these fields.
	Compacted         bool   `json:"compacted,omitempty"`
	CompactedWindowMs *int64 `json:"compactedWindowMs,omitempty"`
	// AgeWithoutUploadsMs is the age of a topic that has uploaded nothing, and that no window covers at present. A new
	// limit may then not open its default window; see config.IsFirstLimit.
	AgeWithoutUploadsMs *int64 `json:"ageWithoutUploadsMs,omitempty"`

	// The fields below are set for a tiered topic, with ?preview=true.

	// UploadedEnds has the first offset that is not uploaded, for each partition in order.
	UploadedEnds []int64 `json:"uploadedEnds,omitempty"`
	// UploadsPaused says that a broker has a hold on the topic's uploads. Its reason needs a right on the cluster.
	UploadsPaused bool `json:"uploadsPaused,omitempty"`
}
