package image

import (
	"maps"

	"strandline/internal/cluster"
	"strandline/metadata/command"
)

const (
	// TransactionsLevel is the level of VersionFeature from which logs may hold
	// transactions. The first transactional id raises the level, so earlier builds can
	// open the directories until then.
	TransactionsLevel cluster.FeatureLevel = 3

	// firstTransactionVersion applies unless an operator chooses another. Stored values
	// are relative to it, so it never changes.
	firstTransactionVersion cluster.FeatureLevel = 2
)

// Transactions returns the transaction.version, and whether transactions have started.
// Until they have, no transactional record, marker or state may be written.
func (i *Image) Transactions() (version cluster.FeatureLevel, started bool) {
	return FeatureLevelIn(i.meta.Features, TransactionFeature), i.Level() >= TransactionsLevel
}

// FeatureLevelIn returns the level of a feature, from the stored levels that Features gives.
func FeatureLevelIn(stored map[string]cluster.FeatureLevel, name string) cluster.FeatureLevel {
	if name == TransactionFeature && stored[VersionFeature] < TransactionsLevel {
		return firstTransactionVersion + min(stored[name], 0)
	}
	return defaultGroupFeatureLevels[name] + stored[name]
}

// SetTransactionVersion returns the record that sets transaction.version. Until transactions are first used, the stored
// value is version minus firstTransactionVersion. That is never positive, so older builds see the feature as disabled.
func (i *Image) SetTransactionVersion(version cluster.FeatureLevel) command.Record {
	if _, started := i.Transactions(); !started {
		version -= firstTransactionVersion
	}
	return command.FeatureSet{Name: TransactionFeature, Level: version}
}

// TransactionsUnsupportedReason says why transactions cannot start, or "".
func (i *Image) TransactionsUnsupportedReason() string {
	return i.levelUnsupportedReason("Transactions need", TransactionsLevel)
}

// ShownFeatures are the finalised levels as clients and operators see them. They include
// the transaction.version as soon as transactions can start, because a client picks its
// protocol before it names its transactional id. Likewise for share and Streams groups.
func (i *Image) ShownFeatures() map[string]cluster.FeatureLevel {
	shown := maps.Clone(i.meta.Features)
	delete(shown, FoundedAtLevel4)
	if _, ok := shown[TransactionFeature]; ok {
		shown[TransactionFeature] = 0
		if i.TransactionsUnsupportedReason() == "" {
			shown[TransactionFeature], _ = i.Transactions()
		}
	}
	for name := range defaultGroupFeatureLevels {
		if _, ok := shown[name]; ok {
			shown[name] = 0
			if i.GroupKindsUnsupportedReason() == "" {
				shown[name] = FeatureLevelIn(i.meta.Features, name)
			}
		}
	}
	return shown
}
