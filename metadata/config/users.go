package config

import "strings"

// InitialUsersKey names the file with a cluster's first SCRAM users.
const InitialUsersKey = "sasl.scram.initial.users.file"

func initialUsersKey() Key {
	return optionalKey(
		InitialUsersKey,
		String,
		nil,
		"File with a `name=password` line for each of the first SCRAM users. It is read once per cluster, and ignored if the cluster has a user.",
	).
		notInKafka()
}

// InitialUsersFile returns the value of InitialUsersKey, or "".
func (b Broker) InitialUsersFile() string { return strings.TrimSpace(b.Static[InitialUsersKey]) }
