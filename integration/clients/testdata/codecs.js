// Gives kafkajs the codecs that it lacks, and returns their numbers by name. load requires a module of the clients.
module.exports = load => {
  const { CompressionTypes, CompressionCodecs } = load('kafkajs')
  const lz4 = load('lz4js')
  const { ZstdCodec } = load('zstd-codec')

  // lz4js marks its blocks as linked, which Apache Kafka and Strandline refuse. A
  // batch fits one block, so only the flag and the header's checksum must change.
  function independent (frame) {
    frame[4] |= 0x20
    frame[6] = load('lz4js/xxh32').hash(0, frame, 4, 2) >> 8
    return frame
  }

  CompressionCodecs[CompressionTypes.Snappy] = load('kafkajs-snappy')
  CompressionCodecs[CompressionTypes.LZ4] = () => ({
    compress: async encoder => independent(Buffer.from(lz4.compress(encoder.buffer))),
    decompress: async buffer => Buffer.from(lz4.decompress(buffer)),
  })
  const zstd = new Promise(resolve => ZstdCodec.run(z => resolve(new z.Simple())))
  CompressionCodecs[CompressionTypes.ZSTD] = () => ({
    compress: async encoder => Buffer.from((await zstd).compress(encoder.buffer)),
    decompress: async buffer => Buffer.from((await zstd).decompress(buffer)),
  })
  return { none: CompressionTypes.None, gzip: CompressionTypes.GZIP, snappy: CompressionTypes.Snappy, lz4: CompressionTypes.LZ4, zstd: CompressionTypes.ZSTD }
}
