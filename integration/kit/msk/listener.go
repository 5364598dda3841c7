package msk

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	mechanism = "AWS_MSK_IAM"
	version   = "2020_10_22"
	// sessionLifetime is what clients are told, so that they log in again soon. Only ExpireKeys ends a session.
	sessionLifetime = 1500 * time.Millisecond
)

// Principal checks the message of a login at a host, and returns who has signed it: a user, or ROLE/SESSION.
func (a *Account) Principal(host string, message []byte) (string, error) {
	k, err := a.checkLogin(host, message)
	if err != nil {
		return "", err
	}
	return k.principal, nil
}

func (a *Account) checkLogin(host string, message []byte) (*key, error) {
	var fields map[string]string
	if json.Unmarshal(message, &fields) != nil || fields["version"] != version ||
		fields["action"] != "kafka-cluster:Connect" || fields["user-agent"] == "" {
		return nil, errors.New("the payload is invalid")
	}
	if fields["host"] != host {
		return nil, errors.New("the login is for another host")
	}
	query := url.Values{}
	for name := range strings.FieldsSeq(
		"Action X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires X-Amz-Security-Token X-Amz-SignedHeaders") {
		if value, ok := fields[strings.ToLower(name)]; ok {
			query.Set(name, value)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.verify(signedRequest{
		credential: fields["x-amz-credential"],
		token:      fields["x-amz-security-token"],
		date:       fields["x-amz-date"],
		signature:  fields["x-amz-signature"],
		canonical: strings.Join([]string{
			"GET", "/", strings.ReplaceAll(query.Encode(), "+", "%20"), "host:" + host + "\n", "host", hash(""),
		}, "\n"),
	}, "kafka-cluster")
}

func (a *Account) valid(k *key) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return k != nil && !k.expired
}

// Login is a login that a Listener has accepted.
type Login struct {
	Principal, UserAgent string
	Again                bool // its connection had logged in before
}

// Listener stands before a plaintext broker. It takes the logins, and passes other requests on one at a time.
type Listener struct {
	// Addr is the address for the broker to advertise.
	Addr string

	account      *Account
	host, broker string

	mu     sync.Mutex
	logins []Login
}

// Listen starts a Listener for the broker at an address. Logins must name host, a name of 127.0.0.1. secure may be nil.
func (a *Account) Listen(t testing.TB, host, broker string, secure *tls.Config) *Listener {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	l := &Listener{
		Addr:    fmt.Sprintf("%s:%d", host, socket.Addr().(*net.TCPAddr).Port),
		account: a,
		host:    host,
		broker:  broker,
	}
	go func() {
		for {
			client, err := socket.Accept()
			if err != nil {
				return
			}
			if secure != nil {
				client = tls.Server(client, secure)
			}
			go l.serve(client)
		}
	}()
	return l
}

// Logins returns the accepted logins, oldest first.
func (l *Listener) Logins() []Login {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.logins)
}

func (l *Listener) serve(client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", l.broker)
	if err != nil {
		return
	}
	defer broker.Close()
	var session *key
	for {
		frame, err := readFrame(client)
		if err != nil || len(frame) < 8 {
			return
		}
		switch api := kmsg.Key(binary.BigEndian.Uint16(frame)); {
		case api == kmsg.SASLHandshake, api == kmsg.SASLAuthenticate:
			frame, err = l.answerSASL(frame, &session)
		case api == kmsg.ApiVersions, l.account.valid(session):
			frame, err = roundTrip(broker, frame)
		default:
			return
		}
		if err != nil || writeFrame(client, frame) != nil {
			return
		}
	}
}

// answerSASL returns the response to a step of a login, which replaces session.
func (l *Listener) answerSASL(frame []byte, session **key) ([]byte, error) {
	reader := kbin.Reader{Src: frame}
	request := kmsg.RequestForKey(reader.Int16())
	request.SetVersion(reader.Int16())
	header := kbin.AppendInt32(nil, reader.Int32())
	reader.NullableString()
	if request.IsFlexible() {
		kmsg.SkipTags(&reader)
		header = append(header, 0)
	}
	if err := request.ReadFrom(reader.Src); err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.SASLHandshakeResponse:
		r.SupportedMechanisms = []string{mechanism}
		if request.(*kmsg.SASLHandshakeRequest).Mechanism != mechanism {
			r.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		}
	case *kmsg.SASLAuthenticateResponse:
		var err error
		*session, err = l.logIn(request.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, *session)
		if err != nil {
			r.ErrorCode = kerr.SaslAuthenticationFailed.Code
			r.ErrorMessage = new("[1]: Access denied: " + err.Error())
			break
		}
		r.SASLAuthBytes = []byte(`{"version":"` + version + `","request-id":"1"}`)
		r.SessionLifetimeMillis = sessionLifetime.Milliseconds()
	}
	return response.AppendTo(header), nil
}

func (l *Listener) logIn(message []byte, earlier *key) (*key, error) {
	k, err := l.account.checkLogin(l.host, message)
	if err != nil {
		return nil, err
	}
	if earlier != nil && earlier.principal != k.principal {
		return nil, errors.New("the principal has changed")
	}
	var fields map[string]string
	_ = json.Unmarshal(message, &fields) // checkLogin has read it
	l.mu.Lock()
	defer l.mu.Unlock()
	l.logins = append(l.logins, Login{Principal: k.principal, UserAgent: fields["user-agent"], Again: earlier != nil})
	return k, nil
}

func roundTrip(broker net.Conn, request []byte) ([]byte, error) {
	if err := writeFrame(broker, request); err != nil {
		return nil, err
	}
	return readFrame(broker)
}

func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > 16<<20 {
		return nil, errors.New("the frame is in another protocol")
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func writeFrame(w io.Writer, frame []byte) error {
	_, err := w.Write(kbin.AppendBytes(nil, frame))
	return err
}
