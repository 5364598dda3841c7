package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/logdir"
)

func TestARefusedSalvageNamesTheTrimLast(t *testing.T) {
	err := withTrimAdvice(locallog.SalvageTxnsError{}, logdir.Key{Topic: "t"}, locallog.Damage{To: 5, SegmentNext: 6})
	require.Regexp(
		t,
		"restore the file.*heals from any sound replica.*Only if `strandline cluster status` then advises it"+
			".*`strandline topic trim t --partition 0 --before 5`.*needs --before 6",
		err,
	)
}
