package sasl

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	franz "github.com/twmb/franz-go/pkg/sasl"

	"strandline/internal/jaas"
	"strandline/metadata/access"
	"strandline/metadata/config"
)

// The example of RFC 7677.
const (
	rfcClientNonce = "rOprNGfwEbeRWgbNEkqO"
	rfcServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcFirst       = "n,,n=user,r=" + rfcClientNonce
	rfcFinal       = "c=biws,r=" + rfcClientNonce + rfcServerNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
)

func rfcExchange(t testing.TB) (x scramExchange, salted []byte) {
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	salted, err := access.SCRAMSHA256.SaltedPassword("pencil", salt, 4096)
	require.NoError(t, err)
	c := access.NewCredential("user", access.SCRAMSHA256, 4096, salt, salted)
	return scramExchange{
		serverNonce: rfcServerNonce,
		find:        func(user string) (access.Credential, identity) { return c, identity{user: user} },
	}, salted
}

func TestSCRAMFollowsTheRFC(t *testing.T) {
	x, _ := rfcExchange(t)
	reply, err := x.handleClientFirst(rfcFirst)
	require.NoError(t, err)
	require.Equal(t, "r="+rfcClientNonce+rfcServerNonce+",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096", reply)
	require.False(t, x.id.proven)
	reply, err = x.handleClientFinal(rfcFinal)
	require.NoError(t, err)
	require.Equal(t, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", reply)
	require.True(t, x.id.proven)
	_, err = x.handleClientFirst(rfcFirst + ",tokenauth=true")
	require.ErrorContains(t, err, "delegation tokens")
}

func TestSCRAMAcceptsTwoFormsOfTheNonce(t *testing.T) {
	const whole = rfcClientNonce + rfcServerNonce
	start, salted := rfcExchange(t)
	for nonce, ok := range map[string]bool{
		whole:                  true,
		rfcClientNonce + whole: true,
		"x" + whole:            false,
		whole + "x":            false,
		rfcClientNonce:         false,
	} {
		x := start
		_, err := x.handleClientFirst(rfcFirst)
		require.NoError(t, err)
		signed := "c=biws,r=" + nonce
		proof := mac256(x.credential.StoredKey, x.transcript+signed)
		for i, b := range mac256(salted, "Client Key") {
			proof[i] ^= b
		}
		_, err = x.handleClientFinal(signed + ",p=" + encode(proof))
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
	return New(Config{
		Broker: config.Broker{SASL: config.SASL{JAASFile: path, Listeners: map[string]config.SASLListener{"L": l}}},
	})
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
		require.ErrorIs(t, err, errWrongPassword)
		_, err = exchange(t, own, server)
		require.ErrorIs(t, err, ErrUnexpectedRequest, "a failed exchange stays failed")

		server, _ = s.AcceptNode("L", name)
		principal, err := exchange(t, own, server)
		require.NoError(t, err)
		require.Equal(t, "User:node", principal)
	}
	_, err = service(t, "KafkaServer { com.sun.security.auth.module.Krb5LoginModule required; };", config.SCRAM256)
	require.ErrorContains(t, err, "Krb5LoginModule")
}

// firstAnswer returns the salt and the iterations that a client, or a node, is shown for a name.
func firstAnswer(t *testing.T, s *Service, node bool, user string) string {
	reply, _, err := s.listeners["L"][config.SCRAM256].start(node)(t.Context(), []byte("n,,n="+user+",r=a"))
	require.NoError(t, err)
	_, shown, _ := strings.Cut(string(reply), ",")
	return shown
}

func TestAnUnknownUserGetsTheSameSaltOnEveryNode(t *testing.T) {
	node := func(password, seed string) *Service {
		s, err := service(t, nodeFile, config.SCRAM256)
		require.NoError(t, err)
		users := Users{DecoySeed: seed, ClusterID: "public"}
		if password != "" {
			users.Tables, err = access.Tables{}.Apply([]access.Row{
				access.NewCredential("alice", access.SCRAMSHA256, 8192, access.NewSalt(), []byte(password)).Row(),
			})
			require.NoError(t, err)
		}
		s.SetUsers(func() Users { return users })
		return s
	}
	eve := func(s *Service) string { return firstAnswer(t, s, false, "eve") }
	one := node("pencil", "seed")
	require.Regexp(t, `^s=.{35}=,i=8192$`, eve(one))
	require.Equal(t, eve(one), eve(node("another password", "seed")))
	require.NotEqual(t, eve(one), eve(node("pencil", "another")))
	require.NotEqual(t, eve(one), firstAnswer(t, one, false, "mallory"))
	require.Equal(t, eve(node("", "")), eve(node("", "")), "before the first user")
	require.NotEqual(t, eve(node("pencil", "")), eve(node("pencil", "public")),
		"the cluster id must not stand in for the seed")

	for _, user := range []string{"eve", "alice", "node"} {
		require.Equal(t, firstAnswer(t, one, false, user), firstAnswer(t, one, true, user),
			"the nodes' own name does not stand out")
	}
}

type roundTrip func(*http.Request) (*http.Response, error)

func (rt roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return rt(r) }

// testKeys holds the Ed25519 key of RFC 8037, and a symmetric key.
const (
	publicKey    = `{"kty":"OKP","crv":"Ed25519","kid":"a","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}`
	privateKey   = "nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A"
	symmetricKey = `{"kty":"oct","kid":"b","k":"c2VjcmV0"}`
	testKeys     = `{"keys":[` + publicKey + `,` + symmetricKey + `]}`
)

func keysAnswer() *http.Response {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(testKeys))}
}

func TestKeysSurviveAProviderThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		keys := newKeySet(config.OAuth{
			KeysURL:      "http://provider",
			Refresh:      time.Hour,
			RetryFirst:   time.Second,
			RetryLongest: time.Second,
		}, &http.Client{
			Timeout: oauthProviderTimeout, Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
				if since := time.Since(began); since > time.Minute && since < time.Hour {
					return keysAnswer(), nil
				}
				<-r.Context().Done()
				return nil, errors.New("no answer")
			}),
		})
		go keys.refreshLoop(t.Context(), func(error) {})
		require.Zero(t, keys.keysFor(t.Context(), "a").Len())
		require.Equal(t, oauthProviderTimeout, time.Since(began))
		for _, wait := range []time.Duration{2 * time.Minute, 2 * time.Hour} {
			time.Sleep(wait)
			asked := time.Now()
			require.Equal(t, 1, keys.keysFor(t.Context(), "a").Len(), "without the symmetric key")
			require.Zero(t, time.Since(asked))
		}
	})
}

// bearer returns the message of a token that the private key of testKeys has signed.
func bearer(header, claims string) []byte {
	part := base64.RawURLEncoding
	seed, _ := part.DecodeString(privateKey)
	signed := part.EncodeToString([]byte(header)) + "." + part.EncodeToString([]byte(claims))
	return []byte("n,,\x01x=y\x01auth=Bearer " + signed + "." +
		part.EncodeToString(ed25519.Sign(ed25519.NewKeyFromSeed(seed), []byte(signed))) + "\x01\x01")
}

const (
	goodHeader = `{"alg":"EdDSA","kid":"a"}`
	goodClaims = `{"sub":"alice","iss":"provider","aud":["kafka"],"nbf":1,"exp":9999999999}`
)

func oauthSettings(keysURL string) config.OAuth {
	return config.OAuth{
		KeysURL:      keysURL,
		SubjectClaim: "sub",
		Issuer:       "provider",
		Audiences:    []string{"kafka"},
		Refresh:      time.Hour,
		RetryFirst:   time.Hour,
		RetryLongest: time.Hour,
	}
}

func TestOnlyAnEmptyKeySetRevokesEveryKey(t *testing.T) {
	const kept, revoked = "the keys read before stay in use", "is empty, so every token is refused"
	another := strings.Replace(publicKey, `"a"`, `"c"`, 1)
	for answer, want := range map[string]struct {
		accepted bool
		warning  string
	}{
		testKeys:                     {true, ""},
		publicKey:                    {true, ""},
		`{"keys":[]}`:                {false, revoked},
		`{"keys":[` + another + `]}`: {false, ""},
		`{"keys":[` + another + `,{"kty":"OKP","kid":"a"}]}`:   {true, kept},
		`{"keys":[` + publicKey + `,{"kty":"new","kid":"d"}]}`: {true, ""},
		`{"keys":[{"kty":"RSA","kid":"z","n":"!"}]}`:           {true, kept},
		`{"keys":[` + symmetricKey + `]}`:                      {true, kept},
		`{"keys":[{"use":"enc",` + another[1:] + `]}`:          {true, kept},
		`{"keys":null}`:        {true, kept},
		`{"error":"overload"}`: {true, kept},
		`<html>`:               {true, kept},
		``:                     {true, kept},
	} {
		synctest.Test(t, func(t *testing.T) {
			file, log := filepath.Join(t.TempDir(), "keys"), new(bytes.Buffer)
			require.NoError(t, os.WriteFile(file, []byte(testKeys), 0o600))
			s, err := New(Config{
				Logger: slog.New(slog.NewTextHandler(log, nil)),
				Broker: config.Broker{SASL: config.SASL{Listeners: map[string]config.SASLListener{"L": {
					Enabled:    []string{config.OAuthBearer},
					Mechanisms: map[string]config.SASLMechanism{config.OAuthBearer: {OAuth: oauthSettings("file://" + file)}},
				}}}},
			})
			require.NoError(t, err)
			synctest.Wait()
			require.NoError(t, os.WriteFile(file, []byte(answer), 0o600))
			time.Sleep(time.Hour + time.Second)
			_, id, _ := s.listeners["L"][config.OAuthBearer].start(false)(t.Context(), bearer(goodHeader, goodClaims))
			s.Close()
			require.Equal(t, want.accepted, id.proven, answer)
			require.Equal(t, want.warning != "", strings.Contains(log.String(), "level=WARN"), "%s: %s", answer, log)
			require.Contains(t, log.String(), want.warning, answer)
		})
	}
}

func TestNoErrorShowsThePasswordOfAURL(t *testing.T) {
	login := jaas.Module{Options: map[string]string{"clientId": "a", "clientSecret": "b"}}
	for _, address := range []string{"https://user:hunter2/x@provider/", "https://user:%hu@provider/"} {
		_, err := Client(config.OAuthBearer, login, address)
		require.ErrorContains(t, err, "percent-encode")
		require.NotContains(t, err.Error(), "hu")
	}
	down := &http.Client{Transport: roundTrip(func(*http.Request) (*http.Response, error) { return nil, io.EOF })}
	_, err := newKeySet(oauthSettings("https://user:hunter2@provider/?key=hunter2"), down).download(t.Context())
	require.Equal(t, io.EOF, err)
}

// FuzzTokens gives two messages to PLAIN, SCRAM or OAUTHBEARER. Only the right credentials may pass.
func FuzzTokens(f *testing.F) {
	s, err := service(f, nodeFile, config.Plain, config.SCRAM512)
	require.NoError(f, err)
	rfc, _ := rfcExchange(f)
	cfg := oauthSettings("http://provider")
	keys := newKeySet(cfg, &http.Client{
		Transport: roundTrip(func(*http.Request) (*http.Response, error) { return keysAnswer(), nil }),
	})
	go keys.refreshLoop(f.Context(), func(error) {})
	part := base64.RawURLEncoding.EncodeToString
	checks := []func(t *testing.T, first, second string){
		func(t *testing.T, token, _ string) {
			_, id, err := s.listeners["L"][config.Plain].start(false)(t.Context(), []byte(token))
			require.Equal(t, strings.TrimPrefix(token, "node") == "\x00node\x00secret", id.proven)
			require.Equal(t, id.proven, err == nil)
		},
		func(t *testing.T, first, final string) {
			x := rfc
			for _, next := range []exchangeStep{x.step, s.listeners["L"][config.SCRAM512].start(true)} {
				_, id, err := next(t.Context(), []byte(first))
				require.False(t, id.proven)
				if err == nil {
					_, id, err = next(t.Context(), []byte(final))
					require.Equal(t, id.proven, err == nil)
					require.True(t, !id.proven || strings.HasSuffix(first, rfcFirst[3:]), "only the signed messages pass")
				}
			}
		},
		func(t *testing.T, message, header string) {
			for _, m := range []string{message, "n,,\x01auth=Bearer " + part([]byte(header)) + ".e30.AAAA\x01\x01"} {
				id, err := checkBearer(t.Context(), cfg, keys, []byte(m))
				require.Error(t, err)
				require.Zero(t, id, "no claim is read from a token without a valid signature")
			}
		},
		func(t *testing.T, header, claims string) { // the provider signs anything
			id, err := checkBearer(t.Context(), cfg, keys, bearer(header, claims))
			require.Equal(t, id.proven, err == nil)
			require.True(t, !id.proven || (id.user != "" && id.expires.After(time.Now())))
		},
		func(t *testing.T, answer, _ string) {
			next, err := updatedSigningKeys(keys.keysFor(t.Context(), "a"), []byte(answer))
			require.Equal(t, errors.Is(err, errNoKeys), next.Len() == 0)
		},
	}
	f.Add(uint8(0), "\x00node\x00secret", "")
	f.Add(uint8(0), "root\x00node\x00secret", "")
	f.Add(uint8(1), rfcFirst, rfcFinal)
	f.Add(uint8(1), "y,a=a=2Cb,n=a=2Cb,r=x,e=1", "c=biws,r=x,p=AA==")
	for _, header := range []string{goodHeader, `{"alg":"HS256","kid":"b"}`, `{"alg":"HS256"}`, `{"alg":"none"}`} {
		signed := part([]byte(header)) + "." + part([]byte(goodClaims))
		f.Add(uint8(2), "n,,\x01x=y\x01auth=Bearer "+signed+"."+part(mac256([]byte("secret"), signed))+"\x01\x01", header)
	}
	f.Add(uint8(3), goodHeader, goodClaims)
	f.Add(uint8(4), testKeys, "")
	f.Fuzz(func(t *testing.T, check uint8, first, second string) {
		checks[int(check)%len(checks)](t, first, second)
	})
}
