// Package topic is `strandline topic`: it creates, lists, describes, alters and deletes
// topics. Package metadata/placement chooses the brokers for a new replication factor.
package topic
