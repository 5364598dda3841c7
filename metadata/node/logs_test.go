package node_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/metadata/longestlog"
)

// A controller without the broker role knows no inter-broker listener, and neither does a node of a trio.
func TestLogsAreComparedWithoutAnInterBrokerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		want := []longestlog.Answer{{Log: longestlog.Log{Known: true}}}
		c.a.AnswerLogQueries(func(longestlog.Query) []longestlog.Answer { return want })
		require.Equal(t, want, c.boss.QueryLogs(t.Context(), longestlog.Query{Broker: c.a.id}))
	})
}
