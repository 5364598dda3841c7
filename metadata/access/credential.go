package access

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"hash"
	"slices"

	"strandline/internal/varint"
)

// Mechanism is a SCRAM mechanism, with its number in Kafka's protocol.
type Mechanism int8

// The SCRAM mechanisms.
const (
	SCRAMSHA256 Mechanism = 1
	SCRAMSHA512 Mechanism = 2
)

// Kafka's bounds for the iterations of a credential.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

var mechanismNames = []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}

// Mechanisms returns all mechanisms.
func Mechanisms() []Mechanism { return []Mechanism{SCRAMSHA256, SCRAMSHA512} }

// ParseMechanism finds a mechanism by its SASL name.
func ParseMechanism(name string) (Mechanism, bool) {
	m := Mechanism(1 + slices.Index(mechanismNames, name))
	return m, m.Known()
}

func (m Mechanism) String() string { return enumName(mechanismNames, m) }

// Known reports whether m is one of Mechanisms.
func (m Mechanism) Known() bool { return isKnownEnum(mechanismNames, m) }

// Hash returns the hash function of a known mechanism.
func (m Mechanism) Hash() func() hash.Hash {
	if m == SCRAMSHA256 {
		return sha256.New
	}
	return sha512.New
}

// SaltedPassword is the function of that name in RFC 5802. As in Kafka, the password is
// not normalized.
func (m Mechanism) SaltedPassword(password string, salt []byte, iterations int32) ([]byte, error) {
	return pbkdf2.Key(m.Hash(), password, salt, int(iterations), m.Hash()().Size())
}

// NewSalt returns a random salt.
func NewSalt() []byte { return []byte(rand.Text()) }

// Credential is what a server needs to check one user's password with one mechanism.
type Credential struct {
	User                       string
	Mechanism                  Mechanism
	Iterations                 int32
	Salt, StoredKey, ServerKey []byte
}

// NewCredential derives the keys from a salted password.
func NewCredential(user string, m Mechanism, iterations int32, salt, saltedPassword []byte) Credential {
	key := func(name string) []byte {
		mac := hmac.New(m.Hash(), saltedPassword)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored := m.Hash()()
	stored.Write(key("Client Key"))
	return Credential{
		User:       user,
		Mechanism:  m,
		Iterations: iterations,
		Salt:       salt,
		StoredKey:  stored.Sum(nil),
		ServerKey:  key("Server Key"),
	}
}

// String leaves out the salt and the keys.
func (c Credential) String() string { return c.Mechanism.String() + " credential of " + c.User }

// Row returns the row that stores the credential.
func (c Credential) Row() Row {
	value := varint.Int([]byte(valueVersion), int64(c.Iterations))
	for _, b := range [][]byte{c.Salt, c.StoredKey, c.ServerKey} {
		value = varint.String(value, string(b))
	}
	return Row{Key: string(credentialKey(c.User, c.Mechanism)), Value: string(value)}
}

// User returns the name in a row that stores or deletes a credential.
func (r Row) User() (name string, ok bool) {
	if r.tablePrefix() != credentialKeyPrefix {
		return "", false
	}
	return varint.NewReader([]byte(r.Key[1:])).String(), true
}

func credentialKey(user string, m Mechanism) []byte {
	return append(varint.String([]byte{credentialKeyPrefix}, user), byte(m))
}

func readCredential(key, value *varint.Reader) Credential {
	return Credential{
		User:       key.String(),
		Mechanism:  Mechanism(key.Byte()),
		Iterations: value.Int32(),
		Salt:       []byte(value.String()),
		StoredKey:  []byte(value.String()),
		ServerKey:  []byte(value.String()),
	}
}

// Credential finds a user's credential. Its slices are read only.
func (t Tables) Credential(user string, m Mechanism) (Credential, bool) {
	return t.Credentials.get(credentialKey(user, m))
}

// PasswordRows returns rows with each user's SCRAM credentials for all mechanisms, using new salts.
// Its errors omit the user name, because a malformed input line could have put a password there.
func PasswordRows(passwords map[string]string) (rows []Row, _ error) {
	if len(passwords) == 0 {
		return nil, errors.New("there is no name=password line")
	}
	for user, password := range passwords {
		if user == "" || password == "" {
			return nil, errors.New("a line lacks the name or the password")
		}
		for _, m := range Mechanisms() {
			salt := NewSalt()
			salted, err := m.SaltedPassword(password, salt, MinIterations)
			if err != nil {
				return nil, err
			}
			rows = append(rows, NewCredential(user, m, MinIterations, salt, salted).Row())
		}
	}
	return rows, nil
}
