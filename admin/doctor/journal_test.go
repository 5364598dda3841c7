package doctor

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"strandline/admin/report"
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

func TestAJournalWithoutEffectIsNamed(t *testing.T) {
	f := sound(3)
	f.Tier = &report.Tier{Store: report.Store{OK: true}, Journal: &report.Journal{IntervalMs: 1, Unused: "of the window"}}
	assert.Contains(t, remedyOf(f, codeNoJournal), config.JournalKey+"=0")
}
