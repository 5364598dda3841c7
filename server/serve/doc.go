// Package serve puts one node together from its configuration. It joins the metadata
// plane, the data plane and the tier through the ports that each declares.
//
// Owns: the wiring; the order in which parts start and stop; what belongs to the
// process as a whole, which is the logger, exit codes and addresses. May not touch:
// the rules of replication, coordination and the tier, which belong to the parts.
// admin/configfile reads the configuration, server/ready announces the start, and server/status
// answers the admin listener.
//
// Goroutines: one for each part that needs one started, all ended by Close.
//
// Errors: ExitError carries an exit code listed in docs/operations.md.
package serve
