package request

// JournalState says what the brokers may do with the journal in their store (see tiering/journal).
type JournalState string

// The states of the journal.
const (
	// JournalAbsent says that the store has no journal. Nobody looks for one.
	JournalAbsent JournalState = ""
	// JournalOpen says that brokers may write it, and must delete what no recovery needs.
	JournalOpen JournalState = "open"
	// JournalDropped says that nobody writes it, and that all of it is being deleted.
	JournalDropped JournalState = "dropped"
	// JournalCrowdedOut is JournalDropped for a store that became full. It lasts until an operator sets the journal's key.
	JournalCrowdedOut JournalState = "crowded-out"
)

// SetJournalState changes the journal's state if that is From, and otherwise does nothing. The answer is nil.
type SetJournalState struct{ From, To JournalState }

func (SetJournalState) isRequest() {}
