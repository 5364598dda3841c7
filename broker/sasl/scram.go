package sasl

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"strandline/metadata/access"
)

// The client's two messages of RFC 5802, without channel binding.
const saslName = `(?:[^\x00=,]|=2C|=3D)+`

var (
	clientFirst = regexp.MustCompile(`^([ny],(?:a=(` + saslName + `))?,)(n=(` + saslName + `),r=([\x21-\x2b\x2d-\x7e]+)((?:,[A-Za-z]+=[^\x00,]+)*))$`)
	clientFinal = regexp.MustCompile(`^(c=([^,]+),r=([^,]+)(?:,[A-Za-z]+=[^\x00,]+)*),p=([^,]+)$`)
	unescape    = strings.NewReplacer("=2C", ",", "=3D", "=").Replace
	encode      = base64.StdEncoding.EncodeToString
)

// scramBytesMax bounds a message, because an unfinished exchange keeps the first one.
const scramBytesMax = 16 << 10

// scram is the server's side of one exchange. It is our own because the libraries
// refuse the repeated nonce of librdkafka before 2.6.1.
type scram struct {
	// find returns the user's credential, or a decoy and an empty identity.
	find        func(user string) (access.Credential, identity)
	serverNonce string

	credential                      access.Credential
	id                              identity
	header, clientNonce, transcript string
}

func (s *Service) scramServer(m *mechanism) (func(bool) step, error) {
	kind, _ := access.ParseMechanism(m.name)
	var own access.Credential
	if user, password := m.module.Options["username"], m.module.Options["password"]; user != "" && password != "" {
		like := s.decoy(access.Tables{}, user, kind)
		salted, err := kind.SaltedPassword(password, like.Salt, like.Iterations)
		if err != nil {
			return nil, err
		}
		own = access.NewCredential(user, kind, like.Iterations, like.Salt, salted)
	}
	return func(node bool) step {
		x := scram{serverNonce: rand.Text(), find: func(user string) (access.Credential, identity) {
			tables := s.tables()
			decoy := s.decoy(tables, user, kind) // made for every user, to take the same time
			if node && user == own.User {
				return own, identity{user: user}
			}
			if c, ok := tables.Credential(user, kind); ok {
				return c, identity{user: user, stored: kind}
			}
			return decoy, identity{}
		}}
		return x.step
	}, nil
}

// decoy makes up the credential of an unknown user. It takes its secret and its form
// from the first real credential, so it is the same on every broker and after a restart.
func (s *Service) decoy(tables access.Tables, user string, kind access.Mechanism) access.Credential {
	model := access.Credential{Iterations: 4096, Salt: make([]byte, 32), ServerKey: s.secret}
	for model = range tables.Credentials.All() {
		break
	}
	// Key fails only for a length above 8160.
	salt, _ := hkdf.Key(sha256.New, model.ServerKey, nil, kind.String()+user, min(len(model.Salt), 1024))
	// Our commands and Kafka's tools make salts of text.
	for _, alphabet := range []string{"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", "0123456789abcdefghijklmnopqrstuvwxyz"} {
		if len(bytes.Trim(model.Salt, alphabet)) == 0 {
			for i, b := range salt {
				salt[i] = alphabet[int(b)%len(alphabet)]
			}
			break
		}
	}
	none := make([]byte, kind.Hash()().Size())
	return access.Credential{Mechanism: kind, Iterations: model.Iterations, Salt: salt, StoredKey: none, ServerKey: none}
}

func (x *scram) step(_ context.Context, token []byte) ([]byte, identity, error) {
	if len(token) > scramBytesMax {
		return nil, x.id, errMalformed
	}
	next := x.final
	if x.transcript == "" {
		next = x.first
	}
	reply, err := next(string(token))
	return []byte(reply), x.id, err
}

func (x *scram) first(message string) (string, error) {
	m := clientFirst.FindStringSubmatch(message)
	if m == nil {
		return "", errMalformed
	}
	header, actsAs, bare, user, nonce, extensions := m[1], m[2], m[3], m[4], m[5], m[6]
	switch {
	case slices.Contains(strings.Split(strings.ToLower(extensions), ","), "tokenauth=true"):
		return "", openError("delegation tokens are not supported")
	case actsAs != "" && actsAs != user:
		return "", errActsAs
	}
	x.credential, x.id = x.find(unescape(user))
	reply := fmt.Sprintf("r=%s%s,s=%s,i=%d", nonce, x.serverNonce, encode(x.credential.Salt), x.credential.Iterations)
	x.header, x.clientNonce, x.transcript = header, nonce, bare+","+reply+","
	return reply, nil
}

func (x *scram) final(message string) (string, error) {
	m := clientFinal.FindStringSubmatch(message)
	if m == nil {
		return "", errMalformed
	}
	signed, binding, nonce, whole := m[1], m[2], m[3], x.clientNonce+x.serverNonce
	hash := x.credential.Mechanism.Hash()
	proof, err := base64.StdEncoding.DecodeString(m[4])
	if err != nil || len(proof) != hash().Size() || binding != encode([]byte(x.header)) || nonce != whole && nonce != x.clientNonce+whole {
		return "", errMalformed
	}
	sign := func(key []byte) []byte {
		mac := hmac.New(hash, key)
		mac.Write([]byte(x.transcript + signed))
		return mac.Sum(nil)
	}
	subtle.XORBytes(proof, proof, sign(x.credential.StoredKey)) // leaves the client's key
	stored := hash()
	stored.Write(proof)
	switch same := hmac.Equal(stored.Sum(nil), x.credential.StoredKey); {
	case x.id.user == "":
		return "", errUnknown
	case !same:
		return "", errPassword
	}
	x.id.proven = true
	return "v=" + encode(sign(x.credential.ServerKey)), nil
}
