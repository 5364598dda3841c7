package access

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Salts as Strandline, Kafka's tools and franz-go make them.
const (
	ownSalt   = "W22ZAJ7SNY7SOESUEJB6GQ2ABC"
	javaSalt  = "1bq0mzl3c8x7w2hfk5t9yd4rse"
	franzSalt = "\xff\x00 twenty-four raw bytes"
)

func scramUser(name, salt string, iterations int32) Row {
	return NewCredential(name, SCRAMSHA256, iterations, []byte(salt), []byte("password of "+name)).Row()
}

func credentialsOf(t *testing.T, rows ...Row) Table[Credential] {
	tables, err := Tables{}.Apply(rows)
	require.NoError(t, err)
	return tables.Credentials
}

// fixedSeed is NewDecoySeed with a known secret.
func fixedSeed(users Table[Credential]) string {
	_, forms, _ := strings.Cut(NewDecoySeed(users), " ")
	return "secret " + forms
}

func decoysOf(seed string, users Table[Credential]) (salts []string, looks map[string]int) {
	d, looks := NewDecoyCredentials(seed, users), map[string]int{}
	for n := range 100 {
		c := d.Credential(fmt.Sprint("unknown", n), SCRAMSHA256)
		salts = append(salts, string(c.Salt))
		looks[fmt.Sprint(saltFormatOf(c.Salt), " ", c.Iterations)]++
	}
	return salts, looks
}

func TestDecoysDependOnTheSecretAndOnNoPassword(t *testing.T) {
	users := credentialsOf(t, scramUser("a", ownSalt, 4096))
	seed := NewDecoySeed(users)
	salts, _ := decoysOf(seed, users)
	require.NotEqual(t, salts[0], salts[1])
	d := NewDecoyCredentials(seed, users)
	require.NotEqual(t, d.Credential("x", SCRAMSHA256).Salt, d.Credential("x", SCRAMSHA512).Salt)

	same, _ := decoysOf(seed, credentialsOf(t, NewCredential("a", SCRAMSHA256, 4096, NewSalt(), []byte("another")).Row()))
	require.Equal(t, salts, same)
	other, _ := decoysOf(NewDecoySeed(users), users)
	require.NotContains(t, other, salts[0])
}

func TestDecoysKeepTheirSaltWhileUsersComeAndGo(t *testing.T) {
	first := scramUser("m", ownSalt, 4096)
	seed := fixedSeed(credentialsOf(t, first))
	want, _ := decoysOf(seed, credentialsOf(t, first))
	for name, rows := range map[string][]Row{
		"a user that sorts first": {first, scramUser("a", ownSalt, 8192)},
		"users of other tools":    {first, scramUser("a", javaSalt, 4096), scramUser("b", franzSalt, 8192)},
		"the first user deleted":  {scramUser("z", ownSalt, 16384)},
		"all users deleted":       nil,
	} {
		got, _ := decoysOf(seed, credentialsOf(t, rows...))
		require.Equal(t, want, got, name)
	}
}

func TestDecoysLookLikeRealUsers(t *testing.T) {
	own, java, franz := scramUser("a", ownSalt, 4096), scramUser("b", javaSalt, 8192), scramUser("c", franzSalt, 5000)
	for name, c := range map[string]struct {
		seeded, now []Row
		want        []string
	}{
		"no user": {nil, nil, []string{string(saltFormatOf(NewSalt())) + " 4096"}},
		"several tools": {
			[]Row{own, java, franz}, []Row{own, java, franz}, []string{"base32:26 4096", "kafka 8192", "bytes:24 5000"},
		},
		"more iterations": {[]Row{own}, []Row{scramUser("a", ownSalt, 8192)}, []string{"base32:26 8192"}},
		"two counts": {
			[]Row{own}, []Row{own, scramUser("z", ownSalt, 8192)}, []string{"base32:26 4096", "base32:26 8192"},
		},
		"a form is gone":    {[]Row{own, java}, []Row{java}, []string{"kafka 8192"}},
		"all forms are new": {[]Row{own}, []Row{franz}, []string{"bytes:24 5000"}},
	} {
		_, looks := decoysOf(fixedSeed(credentialsOf(t, c.seeded...)), credentialsOf(t, c.now...))
		require.Len(t, looks, len(c.want), "%s: %v", name, looks)
		for _, look := range c.want {
			require.Greater(t, looks[look], 15, "%s: %v", name, looks)
		}
	}
	salts, _ := decoysOf("secret", credentialsOf(t, java))
	lengths := map[int]int{}
	for _, salt := range salts {
		lengths[len(salt)]++
	}
	require.InDelta(t, 40, lengths[26], 15, "two in five numbers of 130 bits have 26 digits")
}
