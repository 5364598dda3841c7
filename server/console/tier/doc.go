// Package tier is the console's page of `tier status`: the backlog, what a loss of all disks
// would cost, and the monthly bill, each by topic.
package tier
