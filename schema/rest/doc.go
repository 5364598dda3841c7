// Package rest serves the schema registry in the form of Confluent's REST API. The registry's
// listener and the Kafka listeners both deliver requests here, with the caller's rights.
//
// Owns: the routes, their JSON, the rights that each needs, and their audit lines.
// May not touch: logins and sockets (server/httpauth), and the rules (schema/registry).
//
// A subject T-key or T-value has the ACLs of the topic T. Any other has those of the topic
// with its own name. Reading needs Describe, registering Write, and other changes Alter.
// The registry's own settings and imports need Alter on the cluster.
//
// Goroutines: none.
package rest
