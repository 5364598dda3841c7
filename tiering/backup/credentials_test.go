package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

func TestCredentialsNeedEveryBrokersConsent(t *testing.T) {
	rows, err := access.PasswordRows(map[string]string{"old": "a", "changed": "b", "new": "c"})
	require.NoError(t, err)
	now, _ := access.Tables{}.Apply(rows)
	before, _ := access.PasswordRows(map[string]string{"changed": "x", "deleted": "y"})
	for c := range now.Credentials.All() {
		if c.User == "old" {
			before = append(before, c.Row())
		}
	}
	last, _ := access.Tables{}.Apply(before)

	// Broker 1 writes. The others are registered, and none of them runs.
	for settings, want := range map[string]struct {
		leftOut []string
		warning string
	}{
		"y":   {nil, "^$"},
		"yyy": {nil, "^$"},
		"nnn": {[]string{"changed", "new", "old"}, "^$"},
		"yyn": {[]string{"changed", "new", "old"}, "true on broker 1,2 and false on broker 3"},
		"nyy": {[]string{"changed", "new", "old"}, "false on broker 1"},
		"y?n": {[]string{"changed", "new", "old"}, "false on broker 3"},
		"y?y": {[]string{"changed", "new"}, "broker 2 has an older release"},
	} {
		img := image.Empty()
		apply := func(sequence uint64, records ...command.Record) {
			img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, command.Command{
				Level:           img.Level(),
				ControllerEpoch: 1,
				Sequence:        sequence,
				Records:         records,
			})
			require.NoError(t, err)
		}
		do := func(records ...command.Record) { apply(img.Meta().Sequence+1, records...) }
		apply(0, command.ControllerStarted{Node: 1})
		do(command.ClusterCreated{ClusterID: "c"})
		do(image.Empty().BaseLevelRecords()...)
		do(command.AccessChanged{Rows: rows})
		for i, setting := range settings {
			features := image.SupportedFeatures()
			if setting != '?' {
				features = WithCredentialsFeature(features, config.Broker{BackupCredentials: setting == 'y'})
			}
			do(command.BrokerRegistered{ID: cluster.BrokerID(i + 1), Features: features})
		}
		self := config.Broker{NodeID: 1, BackupCredentials: settings[0] == 'y'}
		s := snapshotWithAllowedCredentials(img, self, last.Export())
		require.ElementsMatch(t, want.leftOut, s.UserNames, settings)
		stored, _ := access.Import(s.Access)
		require.Len(t, stored, len(rows)-2*len(want.leftOut), settings)
		require.Equal(t, len(rows)-len(stored), s.UsersLeftOut, settings)
		require.Subset(t, rows, stored, settings)
		require.Equal(t, s, snapshotWithAllowedCredentials(img, self, s.Access), "the next snapshot is the same")
		require.Regexp(t, want.warning, CredentialsWarning(img, self), settings)
	}
}
