package locallog

import (
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/segment"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestIndexesThatChangeWhileTheLogIsOpenDoNoHarm(t *testing.T) {
	other := segment.AppendTxnEntry(nil, producerstate.AbortedTxn{ProducerID: 9, First: 0, Last: 1})
	for how, edit := range map[string]func([]byte) []byte{
		"missing":  nil,
		"shorter":  func(b []byte) []byte { return b[:len(b)/2] },
		"longer":   func(b []byte) []byte { return slices.Concat(b, b) },
		"replaced": func(b []byte) []byte { copy(b, other); return b },
	} {
		for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix, segment.TxnIndexSuffix} {
			for _, sealed := range []bool{false, true} {
				t.Run(how+suffix, func(t *testing.T) {
					cfg := config(disktest.NewCrash(1))
					cfg.Settings.SegmentBytes = 1 << 20
					l := openLog(t, cfg)
					beginTxn(t, l, 1)()
					fill(t, l, 100)
					require.NoError(t, l.active().FinishIndexes())
					if sealed {
						_, err := l.Roll()
						require.NoError(t, err)
					}
					name := path.Join(cfg.Dir, segment.Name(0, suffix))
					data, err := disk.ReadFile(cfg.FS, name)
					require.NoError(t, err)
					require.NoError(t, cfg.FS.Remove(name))
					if edit != nil {
						require.NoError(t, disk.WriteFileAtomic(cfg.FS, name, edit(data)))
					}
					fill(t, l, 200)
					_, err = l.Roll()
					require.NoError(t, err)
					require.NoError(t, l.Flush(t.Context()))
					txns, err := l.AbortedTxns(0, 200)
					require.NoError(t, err)
					require.Len(t, txns, 1)
					require.EqualValues(t, 1, txns[0].ProducerID)
					for o := range l.EndOffset() {
						b, err := l.FindBatch(o)
						require.NoError(t, err)
						require.True(t, b.Base <= o && o < b.Next)
					}
					require.NoError(t, l.Close(true))
				})
			}
		}
	}
}
