// Package quota is the `strandline quota` family: it sets, lists and removes client
// quotas, and shows the busiest clients.
package quota
