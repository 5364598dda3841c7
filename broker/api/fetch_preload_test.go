package api

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// hungPartition reports each preload, and then does not return from it.
type hungPartition struct {
	Partition
	asked chan<- [2]int
	hung  <-chan struct{}
}

func (p hungPartition) Preload(from cluster.Offset, maxBytes int) {
	p.asked <- [2]int{int(from), maxBytes}
	<-p.hung
}

func TestColdFetchPreloadsWhatFitsAndDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, hung := make(chan [2]int, 10), make(chan struct{})
		defer close(hung)
		f := &fetchState{parts: make([]fetchPartition, 6)}
		for i := range f.parts {
			p := &f.parts[i]
			p.partition = hungPartition{asked: asked, hung: hung}
			p.read.Offset = cluster.Offset(i)
			p.maxBytes = 100
		}
		f.parts[2].code = codeTopicAuthorizationFailed
		require.Equal(t, 5, f.preloadFrom(1, 250))
		synctest.Wait()
		require.ElementsMatch(t, [][2]int{{1, 100}, {3, 100}, {4, 50}}, [][2]int{<-asked, <-asked, <-asked})
		require.Empty(t, asked)
	})
}
