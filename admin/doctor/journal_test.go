package doctor

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"strandline/admin/report"
	"strandline/metadata/config"
)

func TestAJournalWithoutEffectIsNamed(t *testing.T) {
	f := sound(3)
	f.Tier = &report.Tier{Store: report.Store{OK: true}, Journal: &report.Journal{IntervalMs: 1, Unused: "of the window"}}
	assert.Contains(t, remedyOf(f, codeNoJournal), config.JournalKey+"=0")
}
