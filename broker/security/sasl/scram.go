package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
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
	clientFirst = regexp.MustCompile(`^([ny],(?:a=(` + saslName + `))?,)(n=(` + saslName +
		`),r=([\x21-\x2b\x2d-\x7e]+)((?:,[A-Za-z]+=[^\x00,]+)*))$`)
	clientFinal = regexp.MustCompile(`^(c=([^,]+),r=([^,]+)(?:,[A-Za-z]+=[^\x00,]+)*),p=([^,]+)$`)
	unescape    = strings.NewReplacer("=2C", ",", "=3D", "=").Replace
	encode      = base64.StdEncoding.EncodeToString
)

// scramMessageBytesMax bounds the size of a SCRAM message, because an unfinished exchange keeps the client's first
// message in memory.
const scramMessageBytesMax = 16 << 10

// scramExchange is the server side of one SCRAM exchange. It is implemented here because existing libraries reject
// librdkafka before 2.6.1, which repeats the client nonce in its final message.
type scramExchange struct {
	// find returns the user's credential, or a decoy and an empty identity.
	find        func(user string) (access.Credential, identity)
	serverNonce string

	credential                      access.Credential
	id                              identity
	header, clientNonce, transcript string
}

func (s *Service) scramServer(m *mechanism) func(bool) exchangeStep {
	kind, _ := access.ParseMechanism(m.name)
	own := nodeCredential{user: m.nodeSCRAMUser(), password: m.module.Options["password"]}
	return func(node bool) exchangeStep {
		x := scramExchange{serverNonce: rand.Text(), find: func(user string) (access.Credential, identity) {
			users := s.users()
			c, id := s.findCredential(users, user, kind)
			if node && own.user != "" {
				like, _ := s.findCredential(users, own.user, kind)
				static := own.credential(like)
				if user == own.user { // computed for every user, so that timing reveals nothing
					return static, identity{user: user}
				}
			}
			return c, id
		}}
		return x.step
	}
}

func (s *scramExchange) step(_ context.Context, token []byte) ([]byte, identity, error) {
	if len(token) > scramMessageBytesMax {
		return nil, s.id, errMalformed
	}
	next := s.handleClientFinal
	if s.transcript == "" {
		next = s.handleClientFirst
	}
	reply, err := next(string(token))
	return []byte(reply), s.id, err
}

func (s *scramExchange) handleClientFirst(message string) (string, error) {
	m := clientFirst.FindStringSubmatch(message)
	if m == nil {
		return "", errMalformed
	}
	header := m[1]
	actsAs := m[2]
	bare := m[3]
	user := m[4]
	nonce := m[5]
	extensions := m[6]
	switch {
	case slices.Contains(strings.Split(strings.ToLower(extensions), ","), "tokenauth=true"):
		return "", publicError("delegation tokens are not supported")
	case actsAs != "" && actsAs != user:
		return "", errAuthzIDMismatch
	}
	s.credential, s.id = s.find(unescape(user))
	reply := fmt.Sprintf("r=%s%s,s=%s,i=%d", nonce, s.serverNonce, encode(s.credential.Salt), s.credential.Iterations)
	s.header = header
	s.clientNonce = nonce
	s.transcript = bare + "," + reply + ","
	return reply, nil
}

func (s *scramExchange) handleClientFinal(message string) (string, error) {
	m := clientFinal.FindStringSubmatch(message)
	if m == nil {
		return "", errMalformed
	}
	signed := m[1]
	binding := m[2]
	nonce := m[3]
	whole := s.clientNonce + s.serverNonce
	hash := s.credential.Mechanism.Hash()
	proof, err := base64.StdEncoding.DecodeString(m[4])
	if err != nil || len(proof) != hash().Size() {
		return "", errMalformed
	}
	bindingMatches := binding == encode([]byte(s.header))
	nonceMatches := nonce == whole || nonce == s.clientNonce+whole // older librdkafka repeats the client nonce
	if !bindingMatches || !nonceMatches {
		return "", errMalformed
	}
	sign := func(key []byte) []byte {
		mac := hmac.New(hash, key)
		mac.Write([]byte(s.transcript + signed))
		return mac.Sum(nil)
	}
	subtle.XORBytes(proof, proof, sign(s.credential.StoredKey)) // proof now holds ClientKey
	stored := hash()
	stored.Write(proof)
	switch same := hmac.Equal(stored.Sum(nil), s.credential.StoredKey); {
	case s.id.user == "":
		return "", errUnknownUser
	case !same:
		return "", errWrongPassword
	}
	s.id.proven = true
	return "v=" + encode(sign(s.credential.ServerKey)), nil
}
