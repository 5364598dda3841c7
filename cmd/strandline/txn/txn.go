package txn

import (
	"slices"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/usage"
)

const txnHelp = `Inspect and abort transactions.

An open transaction holds back read_committed consumers and uploads on each of
its partitions. Its coordinator aborts it when its timeout passes. A hanging
transaction is open on a partition but unknown to the coordinators, so it stays
open until you abort it.

  strandline txn list --state ongoing --older-than 1m
  strandline txn describe billing-1
  strandline txn abort billing-1
  strandline txn find-hanging
  strandline txn abort --topic orders --partition 0 --start-offset 4711`

func Command(c *client.Flags) *cobra.Command {
	cmd := usage.AsCommandGroup(&cobra.Command{Use: "txn", Short: "List, describe and abort transactions", Long: txnHelp})
	c.AddTo(cmd)
	cmd.AddCommand(newTxnList(c), newTxnDescribe(c), newTxnFindHanging(c), newTxnAbort(c))
	return cmd
}

// requireOneTxnID requires exactly one transactional id.
func requireOneTxnID(cmd *cobra.Command, args []string) error {
	if slices.Contains(args, "") {
		return usage.Errorf("want a transactional id that is not empty")
	}
	return usage.ExactArgs(1, "one transactional id")(cmd, args)
}
