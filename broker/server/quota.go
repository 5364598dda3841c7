package server

import (
	"errors"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/quota"
	"strandline/broker/wire"
)

// reasonQuota closes a connection whose client or address is over a quota.
const reasonQuota = "quota"

var errConnectionRate = errors.New("the address is over its connection_creation_rate")

// checkConnectionRate delays and then refuses a connection above its address's quota.
func (c *conn) checkConnectionRate() error {
	if delay := c.server.cfg.Quotas.ChargeConnection(c.ip); delay > 0 {
		_ = c.sleep(delay, nil)
		return errConnectionRate
	}
	return nil
}

// awaitQuotas returns when the client's quotas let a request start. The reader reads
// nothing meanwhile, so the client's further sends block.
func (c *conn) awaitQuotas(q *wire.Request) error {
	if c.login != nil && c.login.Principal() == "" {
		return nil // no user to charge yet
	}
	if c.admitted {
		c.info.Quota.Start(c.quotaRequest(q))
		return nil
	}
	return c.info.Quota.Begin(c.quotaRequest(q))
}

func (c *conn) quotaRequest(q *wire.Request) quota.Request {
	return quota.Request{
		Principal: c.info.Principal,
		ClientID:  q.ClientID,
		Bytes:     q.Bytes,
		Produce:   q.Key == wire.KeyProduce,
		Parks:     q.Key == kmsg.JoinGroup.Int16() || q.Key == kmsg.SyncGroup.Int16(),
	}
}

// pause is the connection's quota.PauseFunc. It first sends the finished responses, which
// tell the client its delay, and the relayed writes, which the quota has already allowed.
func (c *conn) pause(d time.Duration, wake <-chan struct{}) error {
	c.info.Relay.Send(c.ctx)
	if err := c.flush(); err != nil {
		return err
	}
	return c.sleep(d, wake)
}

func (c *conn) sleep(d time.Duration, wake <-chan struct{}) error {
	began := time.Now()
	defer func() { c.paused += time.Since(began) }()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-c.server.draining:
		return os.ErrDeadlineExceeded // the same error that a read gets when the server stops
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	return nil
}
