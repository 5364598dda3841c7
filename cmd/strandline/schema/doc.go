// Package schema is the `strandline schema` family: it lists, prints, registers, checks,
// deletes and imports schemas. It works with any registry that has Confluent's API.
package schema
