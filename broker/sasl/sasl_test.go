package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	franz "github.com/twmb/franz-go/pkg/sasl"

	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/jaas"
)

// The example of RFC 7677.
const (
	rfcClientNonce = "rOprNGfwEbeRWgbNEkqO"
	rfcServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcFirst       = "n,,n=user,r=" + rfcClientNonce
	rfcFinal       = "c=biws,r=" + rfcClientNonce + rfcServerNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
)

func rfcExchange(t testing.TB) (x scram, salted []byte) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, err := access.SCRAMSHA256.SaltedPassword("pencil", salt, 4096)
	require.NoError(t, err)
	c := access.NewCredential("user", access.SCRAMSHA256, 4096, salt, salted)
	return scram{serverNonce: rfcServerNonce, find: func(user string) (access.Credential, identity) { return c, identity{user: user} }}, salted
}

func TestSCRAMFollowsTheRFC(t *testing.T) {
	x, _ := rfcExchange(t)
	reply, err := x.first(rfcFirst)
	require.NoError(t, err)
	require.Equal(t, "r="+rfcClientNonce+rfcServerNonce+",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096", reply)
	require.False(t, x.id.proven)
	reply, err = x.final(rfcFinal)
	require.NoError(t, err)
	require.Equal(t, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", reply)
	require.True(t, x.id.proven)
	_, err = x.first(rfcFirst + ",tokenauth=true")
	require.ErrorContains(t, err, "delegation tokens")
}

func TestSCRAMAcceptsTwoFormsOfTheNonce(t *testing.T) {
	const whole = rfcClientNonce + rfcServerNonce
	start, salted := rfcExchange(t)
	for nonce, ok := range map[string]bool{whole: true, rfcClientNonce + whole: true, "x" + whole: false, whole + "x": false, rfcClientNonce: false} {
		x := start
		_, err := x.first(rfcFirst)
		require.NoError(t, err)
		signed := "c=biws,r=" + nonce
		proof := mac256(x.credential.StoredKey, x.transcript+signed)
		for i, b := range mac256(salted, "Client Key") {
			proof[i] ^= b
		}
		_, err = x.final(signed + ",p=" + encode(proof))
		require.Equal(t, ok, err == nil, nonce)
	}
}

func mac256(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// service has one listener, L, with the mechanisms and the JAAS file.
func service(t testing.TB, file string, mechanisms ...string) (*Service, error) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	l := config.SASLListener{Enabled: mechanisms, Mechanisms: map[string]config.SASLMechanism{}}
	for _, name := range mechanisms {
		l.Mechanisms[name] = config.SASLMechanism{}
	}
	return New(Config{Broker: config.Broker{SASL: config.SASL{JAASFile: path, Listeners: map[string]config.SASLListener{"L": l}}}})
}

const nodeFile = `KafkaServer { unused.Module required; };
l.KafkaServer {
	` + plainModule + ` required username=node password=secret user_node=secret;
	` + scramModule + ` required username=node password=other;
};`

func exchange(t *testing.T, client franz.Mechanism, server Exchange) (string, error) {
	session, token, err := client.Authenticate(t.Context(), "")
	for {
		require.NoError(t, err)
		reply, principal, refusal := server(t.Context(), token)
		if refusal != nil || principal != "" {
			return principal, refusal
		}
		_, token, err = session.Challenge(reply)
	}
}

func TestNodesLogInWithoutMetadata(t *testing.T) {
	mechanisms := []string{config.Plain, config.SCRAM256, config.SCRAM512}
	s, err := service(t, nodeFile, mechanisms...)
	require.NoError(t, err)
	for _, name := range mechanisms {
		own, err := s.NodeLogin("L", name)
		require.NoError(t, err)
		wrong, err := Client(name, jaas.Module{Options: map[string]string{"username": "node", "password": "x"}}, "")
		require.NoError(t, err)

		server, _ := s.AcceptNode("L", name)
		_, err = exchange(t, wrong, server)
		require.ErrorIs(t, err, errPassword)
		_, err = exchange(t, own, server)
		require.ErrorIs(t, err, ErrOutOfTurn, "a failed exchange stays failed")

		server, _ = s.AcceptNode("L", name)
		principal, err := exchange(t, own, server)
		require.NoError(t, err)
		require.Equal(t, "User:node", principal)
	}
	_, err = service(t, "KafkaServer { com.sun.security.auth.module.Krb5LoginModule required; };", config.SCRAM256)
	require.ErrorContains(t, err, "Krb5LoginModule")
}

func TestAnUnknownUserGetsTheSameSaltOnEveryBroker(t *testing.T) {
	known := access.NewCredential("alice", access.SCRAMSHA256, 8192, access.NewSalt(), make([]byte, 32))
	tables, err := access.Tables{}.Apply([]access.Row{known.Row()})
	require.NoError(t, err)
	one, other := &Service{secret: []byte("1")}, &Service{secret: []byte("2")}
	decoy := one.decoy(tables, "eve", access.SCRAMSHA256)
	require.Equal(t, decoy, other.decoy(tables, "eve", access.SCRAMSHA256))
	require.NotEqual(t, decoy.Salt, one.decoy(tables, "mallory", access.SCRAMSHA256).Salt)
	require.Equal(t, known.Iterations, decoy.Iterations)
	require.Regexp(t, "^[A-Z2-7]{26}$", string(decoy.Salt))
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// testKeys holds the Ed25519 key of RFC 8037, and a symmetric key.
const testKeys = `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"},{"kty":"oct","kid":"b","k":"c2VjcmV0"}]}`

func keysAnswer() *http.Response {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(testKeys))}
}

func TestKeysSurviveAProviderThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		keys := newKeySet(config.OAuth{KeysURL: "http://provider", Refresh: time.Hour, RetryFirst: time.Second, RetryLongest: time.Second}, &http.Client{
			Timeout: providerTimeout, Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
				if since := time.Since(began); since > time.Minute && since < time.Hour {
					return keysAnswer(), nil
				}
				<-r.Context().Done()
				return nil, errors.New("no answer")
			}),
		})
		go keys.follow(t.Context(), func(error) {})
		require.Zero(t, keys.with(t.Context(), "a").Len())
		require.Equal(t, providerTimeout, time.Since(began))
		for _, wait := range []time.Duration{2 * time.Minute, 2 * time.Hour} {
			time.Sleep(wait)
			asked := time.Now()
			require.Equal(t, 1, keys.with(t.Context(), "a").Len(), "without the symmetric key")
			require.Zero(t, time.Since(asked))
		}
	})
}

func FuzzPlain(f *testing.F) {
	s, err := service(f, nodeFile, config.Plain)
	require.NoError(f, err)
	f.Add("\x00node\x00secret")
	f.Add("root\x00node\x00secret")
	f.Fuzz(func(t *testing.T, token string) {
		_, id, err := s.listeners["L"][config.Plain].start(false)(t.Context(), []byte(token))
		require.Equal(t, strings.TrimPrefix(token, "node") == "\x00node\x00secret", id.proven)
		require.Equal(t, id.proven, err == nil)
	})
}

func FuzzSCRAM(f *testing.F) {
	start, _ := rfcExchange(f)
	f.Add(rfcFirst, rfcFinal)
	f.Add("y,a=a=2Cb,n=a=2Cb,r=x,e=1", "c=biws,r=x,p=AA==")
	f.Fuzz(func(t *testing.T, first, final string) {
		x := start
		_, id, err := x.step(t.Context(), []byte(first))
		require.False(t, id.proven)
		if err == nil {
			_, id, err = x.step(t.Context(), []byte(final))
			require.Equal(t, id.proven, err == nil)
			require.True(t, !id.proven || strings.HasSuffix(first, rfcFirst[3:]), "only the signed messages pass")
		}
	})
}

func FuzzBearer(f *testing.F) {
	cfg := config.OAuth{KeysURL: "http://provider", SubjectClaim: "sub", Refresh: time.Hour}
	keys := newKeySet(cfg, &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) { return keysAnswer(), nil })})
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go keys.follow(ctx, func(error) {})
	part := base64.RawURLEncoding.EncodeToString
	for _, header := range []string{`{"alg":"EdDSA","kid":"a"}`, `{"alg":"HS256","kid":"b"}`, `{"alg":"HS256"}`, `{"alg":"none"}`} {
		signed := part([]byte(header)) + "." + part([]byte(`{"sub":"a","exp":9999999999}`))
		f.Add([]byte("n,,\x01x=y\x01auth=Bearer "+signed+"."+part(mac256([]byte("secret"), signed))+"\x01\x01"), []byte(header))
	}
	f.Fuzz(func(t *testing.T, message, header []byte) {
		for _, m := range [][]byte{message, []byte("n,,\x01auth=Bearer " + part(header) + ".e30.AAAA\x01\x01")} {
			id, err := checkBearer(ctx, cfg, keys, m)
			require.Error(t, err)
			require.Zero(t, id, "no claim is read from a token without a valid signature")
		}
	})
}
