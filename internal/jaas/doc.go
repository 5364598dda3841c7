// Package jaas reads Java's login configuration: the value of sasl.jaas.config, and
// files with sections such as KafkaServer.
//
// The text holds passwords, so an error names a line and never quotes the text.
package jaas
