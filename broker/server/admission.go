package server

import (
	"errors"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/wire"
)

// requestHeadBytes is enough for a request's header and its first partition, unless its names are very long.
const requestHeadBytes = 2 << 10

// bypassesBudget reports whether requests never wait for memory, however large they are (S8).
func bypassesBudget(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.Fetch, kmsg.ShareFetch, kmsg.OffsetForLeaderEpoch: // mirrors replicate with these
	case kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat:
	case kmsg.JoinGroup, kmsg.SyncGroup: // members wait for each other
	case kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.DeleteShareGroupOffsets, kmsg.DeleteACLs:
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
	default:
		return api.FreesDiskSpace(key)
	}
	return true
}

// serveNext reads one request and starts it. The request's memory is free when serveNext returns.
func (c *conn) serveNext() error {
	size, err := c.reader.NextSize()
	if err != nil {
		return err
	}
	if size > wire.SmallFrameBytesMax && c.info.Budget != nil {
		defer c.endLargeRequest()
		if err := c.admit(size); err != nil {
			return err
		}
	}
	frame, err := c.reader.Next()
	if err != nil {
		return err
	}
	if c.admitted {
		c.large.enter(handling)
	}
	c.server.cfg.Metrics.received.Add(float64(len(frame)))
	err = c.handle(frame)
	c.q = wire.Request{} // it points into the frame
	c.reader.ReleaseFrame()
	return err
}

// admit returns when the rest of a large request may be read. The request first waits for its turn and for its
// client's quotas, so that it holds no memory meanwhile (S7).
func (c *conn) admit(size int) error {
	err := c.peekRequest(size, requestHeadBytes)
	if errors.Is(err, wire.ErrMalformed) { // the header is longer
		err = c.peekRequest(size, wire.SmallFrameBytesMax)
	}
	if bypassesBudget(c.q.Key) && (err == nil || errors.Is(err, wire.ErrUnsupported)) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.awaitRequestMayStart(&c.q); err != nil {
		return err
	}
	if err := c.info.Quota.Await(c.quotaRequest(&c.q)); err != nil {
		return err
	}
	c.paused = 0
	admission := c.server.cfg.Admit(&c.info, &c.q, 0)
	if !c.info.Budget.TakeIfPlenty(&c.large.lease, admission.Class, wire.BufferBytes(size)) {
		// The client must first fill the connection's own buffer. So one that only announces a request gets nothing.
		if err := c.peekRequest(size, wire.SmallFrameBytesMax); err != nil {
			return err
		}
		if admission, err = c.awaitMemory(wire.BufferBytes(size)); err != nil {
			return err
		}
	}
	c.admitted = true
	c.large.begin(admission.Class, size)
	c.reader.TrustNextSize()
	return nil
}

// peekRequest sets c.q from the first bytes of the next frame.
func (c *conn) peekRequest(size, bytes int) error {
	head, err := c.reader.Peek(bytes)
	if err != nil {
		return err
	}
	c.q, err = wire.ParseRequest(head, api.Lookup)
	c.q.Bytes = size
	return err
}

// awaitMemory returns once the connection's lease holds the bytes, in the class that c.q has by then.
func (c *conn) awaitMemory(bytes int) (api.Admission, error) {
	c.executing.Add(1) // the connection is not idle
	defer c.executing.Add(-1)
	began := time.Now()
	admission := c.server.cfg.Admit(&c.info, &c.q, 0)
	granted := c.info.Budget.Ask(&c.large.lease, admission.Class, bytes)
	select {
	case <-granted:
		return admission, nil
	default:
		c.server.cfg.Metrics.LimitHit(LimitRequestMemory)
	}
	long := time.After(longMemoryWait)
	for {
		var expired <-chan time.Time
		if admission.Valid > 0 {
			expired = time.After(admission.Valid)
		}
		holds, asked := false, admission.Class
		select {
		case <-granted:
			holds = true
		case <-long:
			c.warnOfMemoryWait(asked)
		case <-expired:
		case <-admission.Changed:
		case <-c.server.draining:
			return admission, os.ErrDeadlineExceeded // the same error that a read gets when the server stops
		case <-c.ctx.Done():
			return admission, c.ctx.Err()
		}
		admission = c.server.cfg.Admit(&c.info, &c.q, time.Since(began))
		if admission.Class != asked {
			granted = c.info.Budget.Ask(&c.large.lease, admission.Class, bytes)
			long = time.After(longMemoryWait)
		} else if holds {
			return admission, nil
		}
	}
}

func (c *conn) endLargeRequest() {
	c.admitted = false
	c.large.enter(noLease)
	c.info.Budget.Release(&c.large.lease)
}
