package authorizer

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/access"
)

// readRules parses ACLs such as "deny User:bob pay* 10.0.0.0/8". A name that ends in * is a prefix.
func readRules(t *testing.T, s Settings, lines ...string) *Rules {
	var rows []access.Row
	for _, line := range lines {
		words := append(strings.Fields(line), access.Wildcard)
		a := access.ACL{
			Resource:   access.Topic,
			Pattern:    access.Literal,
			Name:       words[2],
			Principal:  words[1],
			Host:       words[3],
			Operation:  access.Read,
			Permission: access.Allow,
		}
		if prefix, found := strings.CutSuffix(a.Name, "*"); found && prefix != "" {
			a.Pattern, a.Name = access.Prefixed, prefix
		}
		if words[0] == "deny" {
			a.Operation, a.Permission = access.All, access.Deny
		}
		rows = append(rows, a.Row())
	}
	tables, err := access.Tables{}.Apply(rows)
	require.NoError(t, err)
	return NewRules(s, tables.ACLs)
}

func TestWhoMayReadOnlyACopy(t *testing.T) {
	for _, c := range []struct {
		acls       string
		open, want bool
	}{
		{"allow User:ann pay", false, false},
		{"allow User:ann pay", true, true},
		{"allow User:ann other", true, false},
		{"allow User:ann pay,allow User:ann pay-copy", true, false},
		{"allow User:ann pay*,allow User:bob *", false, false},
		{"allow User:* *,deny User:bob pay", false, true},
		{"allow User:* *,deny User:bob pay*", false, false},
		{"allow User:* *,deny User:bob pay,deny User:bob pay-*", false, false},
		{"allow User:* *,deny User:root pay", false, false},
		{"allow User:bob pay*,deny User:* pay", false, true},
		{"allow User:ann pay*,deny User:bob pay", false, false},
		{"allow User:ann pay,allow User:bob pay-*", false, true},
		{"allow User:ann pay,allow User:* pay-c*", false, true},
		{"allow User:ann pay*,deny Group:temps pay", false, true},
		{"allow Group:staff *,deny Group:temps pay", false, true},
		{"allow Group:staff *,deny User:bob pay", false, true},
		{"allow Group:staff *,deny Group:temps pay*", false, false},
		{"allow Group:* pay-copy,allow Role:x pay-copy", false, false},
		{"allow User:* *,deny User:* pay 10.1.2.3", false, true},
		{"allow User:ann pay 10.0.0.0/9,allow User:ann pay-copy 10.0.0.0/8", false, true},
		{"allow User:ann pay 10.0.0.0/8,allow User:ann pay-copy 10.0.0.0/9", false, false},
		{"allow User:a pay 10.0.0.0/9,allow User:a pay 10.192.0.0/10,allow User:a pay-copy 10.0.0.0/8", false, true},
		{"allow User:ann pay 10.0.0.1,allow User:ann pay-copy", false, true},
	} {
		rules := readRules(t, Settings{SuperUsers: []string{"User:root"}, AllowIfNoACL: c.open},
			strings.Split(c.acls, ",")...)
		require.Equal(t, c.want, len(NewReaders(Topic{rules, "pay"}, Topic{rules, "pay-copy"})) > 0, c)
	}
}
