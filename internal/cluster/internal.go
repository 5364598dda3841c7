package cluster

// TransactionsTopic is the internal topic that stores transactional ids.
const TransactionsTopic = "__transaction_state"

// InternalTopic says whether a name is one that Apache Kafka keeps for topics in
// which brokers have their own state.
func InternalTopic(name string) bool {
	switch name {
	case "__consumer_offsets", TransactionsTopic, "__share_group_state":
		return true
	}
	return false
}
