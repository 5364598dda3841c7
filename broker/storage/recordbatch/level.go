package recordbatch

import (
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Kafka's defaults for compression.gzip.level, compression.lz4.level and compression.zstd.level.
const (
	gzipLevelDefault = gzip.DefaultCompression
	lz4LevelDefault  = 9
	zstdLevelDefault = 3
)

// Compressor pools by effective level. Each compressor reuses its tables.
var (
	gzipWriters [gzip.BestCompression + 2]sync.Pool
	lz4Writers  [lz4LevelDefault + 1]sync.Pool
	zstdWriters [zstd.SpeedBestCompression + 1]sync.Pool
)

// DefaultLevel returns Kafka's default compression level: -1 for gzip (range 1 to 9),
// 9 for lz4 (1 to 17), 3 for zstd (up to 22), and 0 for codecs without levels.
// Compression clamps a level that is out of range.
func (c Codec) DefaultLevel() int {
	switch c {
	case Gzip:
		return gzipLevelDefault
	case LZ4:
		return lz4LevelDefault
	case Zstd:
		return zstdLevelDefault
	}
	return 0
}

func gzipPoolIndex(level int) int {
	return min(max(level, gzip.DefaultCompression), gzip.BestCompression) - gzip.DefaultCompression
}

func newGzipWriter(level int) *gzip.Writer {
	w, err := gzip.NewWriterLevel(nil, gzipPoolIndex(level)+gzip.DefaultCompression)
	if err != nil {
		panic(err)
	}
	return w
}

// lz4PoolIndex maps a Kafka lz4 level to a compressor. The default level gives 0, the fast
// compressor. Other levels give the high-compression levels 1 to 9, capped at 9.
func lz4PoolIndex(level int) int {
	switch {
	case level == lz4LevelDefault:
		return 0
	case level > lz4LevelDefault:
		return len(lz4Writers) - 1
	}
	return max(level, 1)
}

var lz4Levels = [...]lz4.CompressionLevel{
	lz4.Fast, lz4.Level1, lz4.Level2, lz4.Level3, lz4.Level4, lz4.Level5, lz4.Level6, lz4.Level7, lz4.Level8, lz4.Level9,
}

func newLZ4Writer(level int) *lz4.Writer {
	w := lz4.NewWriter(nil)
	// Match Kafka's clients: independent 64 KiB blocks and no content checksum,
	// since the batch has its own.
	err := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1),
		lz4.CompressionLevelOption(lz4Levels[lz4PoolIndex(level)]))
	if err != nil {
		panic(err)
	}
	return w
}

// zstdSpeed maps a Kafka zstd level to a compressor. It leaves out the library's highest level, which takes about
// 100 MB for each compressor.
func zstdSpeed(level int) zstd.EncoderLevel {
	return min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
}

func newZstdWriter(level zstd.EncoderLevel) *zstd.Encoder {
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(level))
	if err != nil {
		panic(err)
	}
	return w
}
