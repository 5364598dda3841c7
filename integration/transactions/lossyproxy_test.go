package transactions

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// answerRule decides whether a client gets a successful answer to Produce. If not, its connection is closed. It may
// block. topic is a name or an id, whichever the client uses.
type answerRule func(topic string) (deliver bool)

// lossyProxy stands between clients and brokers, and loses answers to Produce.
type lossyProxy struct {
	ctx     context.Context
	rule    answerRule
	running sync.WaitGroup
}

// behindLossyProxy gives each node a further listener, whose clients come through a proxy. It returns their addresses.
func behindLossyProxy(t *testing.T, c *kit.Cluster, rule answerRule) (addrs []string) {
	p := &lossyProxy{ctx: t.Context(), rule: rule}
	t.Cleanup(p.running.Wait)
	for i, s := range c.Nodes {
		site, back := c.Site(int32(i+1)), kit.FreeAddr(t)
		front, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		context.AfterFunc(p.ctx, func() { _ = front.Close() })
		p.running.Go(func() { p.accept(front, back) })

		const listeners = "PLAINTEXT://%s,CONTROLLER://%s,LOSSY://%s"
		s.Set("listeners", fmt.Sprintf(listeners, site.Client, site.Controller, back))
		s.Set("advertised.listeners", fmt.Sprintf(listeners, site.Client, site.Controller, front.Addr()))
		s.Set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOSSY:PLAINTEXT")
		addrs = append(addrs, front.Addr().String())
	}
	return addrs
}

func (p *lossyProxy) accept(front net.Listener, back string) {
	for {
		client, err := front.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() { p.relay(client, back) })
	}
}

func (p *lossyProxy) relay(client net.Conn, back string) {
	defer client.Close()
	broker, err := net.Dial("tcp", back)
	if err != nil {
		return
	}
	defer broker.Close()
	defer context.AfterFunc(p.ctx, func() { _ = broker.Close() })()
	var produceVersions sync.Map // by correlation id
	p.running.Go(func() {
		defer broker.Close()
		for request := readFrame(client); request != nil; request = readFrame(client) {
			if key := binary.BigEndian.Uint16(request[4:]); kmsg.Key(key) == kmsg.Produce {
				produceVersions.Store(string(request[8:12]), int16(binary.BigEndian.Uint16(request[6:])))
			}
			_, _ = broker.Write(request) // a failure ends the loop of responses
		}
	})
	for response := readFrame(broker); response != nil; response = readFrame(broker) {
		version, isProduce := produceVersions.LoadAndDelete(string(response[4:8]))
		if isProduce && !p.delivers(response[8:], version.(int16)) {
			return
		}
		if _, err := client.Write(response); err != nil {
			return
		}
	}
}

// delivers judges a Produce response for one partition. body follows the correlation id.
func (p *lossyProxy) delivers(body []byte, version int16) bool {
	resp := kmsg.ProduceResponse{Version: version}
	if resp.IsFlexible() {
		body = body[1:] // the header's tagged fields
	}
	if resp.ReadFrom(body) != nil || len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return true
	}
	return p.rule(fmt.Sprint(resp.Topics[0].Topic, resp.Topics[0].TopicID))
}

// readFrame returns a frame with its length, or nil once the connection has ended.
func readFrame(r io.Reader) []byte {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(r, frame[4:]); err != nil {
		return nil
	}
	return frame
}
