package remotelog

// BadObjectsTotal and AheadChunksTotal show two counters of Collectors.
func (l *Log) BadObjectsTotal() int64  { return l.counts.badObjects.Load() }
func (l *Log) AheadChunksTotal() int64 { return l.counts.aheadChunks.Load() }
