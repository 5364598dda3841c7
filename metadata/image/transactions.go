package image

import (
	"maps"

	"strandline/internal/cluster"
	"strandline/metadata/command"
)

const (
	// TransactionsLevel is the metadata format version needed for transactions. The cluster is upgraded to it only when a
	// transactional id is first used, so that until then older releases can still open the data directories.
	TransactionsLevel cluster.FeatureLevel = 3

	// defaultTransactionVersion is the default transaction.version. It must never change, because stored values are
	// relative to it.
	defaultTransactionVersion cluster.FeatureLevel = 2
)

// TransactionVersion returns the transaction.version, and whether the cluster has enabled transactions by reaching
// TransactionsLevel. Until then, no transactional record, marker or state may be written.
func (i *Image) TransactionVersion() (version cluster.FeatureLevel, started bool) {
	return FeatureLevelIn(i.meta.Features, TransactionFeature), i.Level() >= TransactionsLevel
}

// FeatureLevelIn returns a feature's effective level, given the stored values that Image.Features returns.
func FeatureLevelIn(stored map[string]cluster.FeatureLevel, name string) cluster.FeatureLevel {
	if name == TransactionFeature && stored[VersionFeature] < TransactionsLevel {
		return defaultTransactionVersion + min(stored[name], 0)
	}
	return defaultGroupFeatureLevels[name] + stored[name]
}

// SetTransactionVersion returns the record that sets transaction.version. Until transactions are first used, the stored
// value is version minus defaultTransactionVersion. That is never positive, so older builds see the feature as
// disabled.
func (i *Image) SetTransactionVersion(version cluster.FeatureLevel) command.Record {
	if _, started := i.TransactionVersion(); !started {
		version -= defaultTransactionVersion
	}
	return command.FeatureSet{Name: TransactionFeature, Level: version}
}

// TransactionsUnsupportedReason says why transactions cannot start, or "".
func (i *Image) TransactionsUnsupportedReason() string {
	return i.levelUnsupportedReason("Transactions need", TransactionsLevel)
}

// ClientVisibleFeatures returns the feature levels to report to clients and operators. transaction.version is reported
// as soon as all nodes support it, even before transactions are first used, because a client chooses its protocol
// before it sends its transactional id. The same applies to share.version and streams.version.
func (i *Image) ClientVisibleFeatures() map[string]cluster.FeatureLevel {
	shown := maps.Clone(i.meta.Features)
	delete(shown, FoundedAtLevel4)
	if _, ok := shown[TransactionFeature]; ok {
		shown[TransactionFeature] = 0
		if i.TransactionsUnsupportedReason() == "" {
			shown[TransactionFeature], _ = i.TransactionVersion()
		}
	}
	for name := range defaultGroupFeatureLevels {
		if _, ok := shown[name]; ok {
			shown[name] = 0
			if i.ShareAndStreamsGroupsUnsupportedReason() == "" {
				shown[name] = FeatureLevelIn(i.meta.Features, name)
			}
		}
	}
	return shown
}
