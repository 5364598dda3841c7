package clientauth

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// handshakeConn sends the requests that precede the client library's, each in a version that the broker offers.
type handshakeConn struct {
	socket   io.ReadWriter
	clientID string
	offered  []kmsg.ApiVersionsResponseApiKey
}

// negotiate asks the broker for its versions, which needs no login. It begins with version 0, because a broker
// answers in that format even if it refuses the version.
func (c *handshakeConn) negotiate() error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "strandline"
	req.ClientSoftwareVersion = "unknown"
	for range 2 {
		var resp kmsg.ApiVersionsResponse
		if err := c.roundTrip(req, &resp); err != nil {
			return err
		}
		c.offered = resp.ApiKeys
		if resp.ErrorCode != kerr.UnsupportedVersion.Code {
			break
		}
	}
	return nil
}

// chooseVersion raises req's version to the highest that both sides know. If the broker does not list the API, the
// version stays: the broker's reaction then shows which kind of listener it is.
func (c *handshakeConn) chooseVersion(req kmsg.Request) error {
	for _, offer := range c.offered {
		if offer.ApiKey != req.Key() {
			continue
		}
		version := min(offer.MaxVersion, req.MaxVersion())
		if version < max(offer.MinVersion, req.GetVersion()) {
			return &RefusedError{
				code: kerr.UnsupportedVersion,
				error: fmt.Errorf("the broker offers %s %d to %d, but this program needs one of %d to %d",
					kmsg.NameForKey(req.Key()), offer.MinVersion, offer.MaxVersion, req.GetVersion(), req.MaxVersion()),
			}
		}
		req.SetVersion(version)
	}
	return nil
}

// roundTrip sends a request and reads the response. The caller sets the oldest version that it can use.
func (c *handshakeConn) roundTrip(req kmsg.Request, resp kmsg.Response) error {
	const maxBytes = 1 << 20
	if err := c.chooseVersion(req); err != nil {
		return err
	}
	// A write error means that the broker disconnected. The read below returns any TLS alert with the cause.
	_, _ = c.socket.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, 0))
	var size uint32
	if err := binary.Read(c.socket, binary.BigEndian, &size); err != nil {
		return fmt.Errorf("%w: %w", ErrClosedByPeer, err)
	}
	if size < 4 || size > maxBytes {
		return errOtherProtocol
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c.socket, frame); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	body := kbin.Reader{Src: frame[4:]}
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() { // that API's header never has tags
		kmsg.SkipTags(&body)
	}
	return resp.ReadFrom(body.Src)
}
