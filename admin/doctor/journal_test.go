package doctor

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"strandline/metadata/config"
)

func TestTheJournalIsAdvisedForABucketBehindOneZone(t *testing.T) {
	advised := func(racks []string, keys ...string) bool {
		f := sound(len(racks))
		for i, rack := range racks {
			f.Nodes[i].Rack = rack
			on(ids{f.Nodes[i].ID}, append([]string{config.RecoveryWindowKey + "=86400000"}, keys...)...)(f)
		}
		return remedyOf(f, codeNoJournal) != ""
	}
	assert.True(t, advised([]string{""}))
	assert.True(t, advised([]string{"a", "a", "a"}))
	assert.True(t, advised([]string{"", "", ""}))
	assert.False(t, advised([]string{"a", "a", "b"}))
	assert.False(t, advised([]string{"a"}, config.JournalKey+"=10000"))
	assert.False(t, advised([]string{"a"}, "remote.store.url=file:///tier"))
	assert.False(t, advised([]string{"a"}, config.RecoveryWindowKey+"=0"))
}
