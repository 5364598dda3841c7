package access

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

// saltFormat describes the shape of a SCRAM salt. It is either kafkaSaltFormat or "alphabet:length".
type saltFormat string

const (
	// kafkaSaltFormat is a number of 130 bits in base 36, as Kafka's tools make it. Its length varies.
	kafkaSaltFormat   saltFormat = "kafka"
	defaultSaltFormat saltFormat = "base32:26" // the format that NewSalt produces
	// decoySaltMaxBytes bounds the length of a decoy salt, and saltFormatsMax the salt formats in a seed.
	decoySaltMaxBytes = 1024
	saltFormatsMax    = 64
)

var kafkaSaltPattern = regexp.MustCompile(`^(1[0-9a-z]{25}|[1-9a-z][0-9a-z]{21,24})$`)

// saltAlphabets lists the character sets of salts, narrowest first. Any other salt counts as "bytes".
var saltAlphabets = []struct{ name, letters string }{
	{"hex", "0123456789abcdef"},
	{"base32", "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"},
	{"text", "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"},
}

func saltFormatOf(salt []byte) saltFormat {
	name := "bytes"
	for _, a := range slices.Backward(saltAlphabets) {
		if len(bytes.Trim(salt, a.letters)) == 0 {
			name = a.name
		}
	}
	if name == "text" && kafkaSaltPattern.Match(salt) {
		return kafkaSaltFormat
	}
	return saltFormat(fmt.Sprintf("%s:%d", name, min(len(salt), decoySaltMaxBytes)))
}

// generate returns a salt in format f. random(n) must return n random bytes.
func (f saltFormat) generate(random func(n int) []byte) []byte {
	if f == kafkaSaltFormat {
		number := new(big.Int).SetBytes(random(17))
		return number.Rsh(number, 17*8-130).Append(nil, 36)
	}
	var name string
	var length uint
	_, _ = fmt.Sscan(strings.Replace(string(f), ":", " ", 1), &name, &length) // saltFormatOf wrote f, so it parses
	salt := random(int(min(length, decoySaltMaxBytes)))
	for _, a := range saltAlphabets {
		if a.name == name {
			for i, b := range salt {
				salt[i] = a.letters[int(b)%len(a.letters)]
			}
		}
	}
	return salt
}

// NewDecoySeed returns a seed for NewDecoyCredentials, which a cluster stores once. The seed consists of a
// random secret and the formats of the existing credentials' salts. It does not depend on any password.
func NewDecoySeed(t Table[Credential]) string {
	words := []string{rand.Text()}
	forms := NewDecoyCredentials("", t).forms
	for _, f := range forms[:min(len(forms), saltFormatsMax)] {
		words = append(words, string(f))
	}
	return strings.Join(words, " ")
}

// DecoyCredentials generates fake credentials for unknown users, so that the first SCRAM response does not reveal which
// users exist. A fake credential copies the salt format and iteration count of a real credential.
//
// The fake salt of a user name stays the same when real users are added or removed. It changes only when no real
// credential uses its format any more, because the format would then reveal that the user is fake.
type DecoyCredentials struct {
	secret     []byte
	forms      []saltFormat
	iterations map[saltFormat]map[Mechanism][]int32
}

// NewDecoyCredentials returns a deterministic generator of fake credentials that resemble those in t. It scans all of
// t.
func NewDecoyCredentials(seed string, t Table[Credential]) DecoyCredentials {
	secret, seeded, _ := strings.Cut(seed, " ")
	d := DecoyCredentials{secret: []byte(secret), iterations: map[saltFormat]map[Mechanism][]int32{}}
	for c := range t.All() {
		form := saltFormatOf(c.Salt)
		if d.iterations[form] == nil {
			d.iterations[form] = map[Mechanism][]int32{}
		}
		if counts := d.iterations[form]; !slices.Contains(counts[c.Mechanism], c.Iterations) {
			counts[c.Mechanism] = append(counts[c.Mechanism], c.Iterations)
		}
	}
	for word := range strings.FieldsSeq(seeded) {
		if form := saltFormat(word); d.iterations[form] != nil || t.Len() == 0 {
			d.forms = append(d.forms, form)
		}
	}
	if d.forms == nil {
		d.forms = slices.Sorted(maps.Keys(d.iterations))
	}
	return d
}

// Credential returns the fake credential of an unknown user. No password matches it.
func (d DecoyCredentials) Credential(user string, m Mechanism) Credential {
	name := sha256.Sum256([]byte(user))
	random := func(purpose any, n int) []byte {
		b, _ := hkdf.Key(sha256.New, d.secret, name[:], fmt.Sprint(purpose), n) // fails only above 8160 bytes
		return b
	}
	form := chooseByHash(d.forms, defaultSaltFormat, random)
	counts := d.iterations[form][m]
	if counts == nil {
		counts = slices.Concat(slices.Collect(maps.Values(d.iterations[form]))...)
	}
	none := make([]byte, m.Hash()().Size())
	return Credential{
		Mechanism:  m,
		Iterations: chooseByHash(counts, MinIterations, random),
		StoredKey:  none,
		ServerKey:  none,
		Salt:       form.generate(func(n int) []byte { return random(m.String()+string(form), n) }),
	}
}

// chooseByHash returns the option with the highest hash (rendezvous hashing). The result does
// not depend on the options' order, or on the removal of another option.
func chooseByHash[T any](options []T, fallback T, random func(purpose any, n int) []byte) T {
	var highest []byte
	for _, o := range options {
		if draw := random(o, 8); bytes.Compare(draw, highest) > 0 {
			fallback, highest = o, draw
		}
	}
	return fallback
}
