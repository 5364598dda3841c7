// Package gather reads the facts that admin/doctor examines, with the caller's own rights. It only reads.
//
// It uses `cluster status`, Metadata, DescribeConfigs and DescribeAcls, and a status path for the keys of nodes without
// a broker.
//
// Goroutines: one for each broker, ended before Facts returns.
//
// Errors: a missing right or a silent node becomes a reason in the facts. Facts fails only if no broker answers.
package gather
