package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/cmd/report"
	"strandline/cmd/strandline/output"
	"strandline/metadata/config"
)

// hedgeDelay is how long one broker has for a page before the next is asked too.
const hedgeDelay = 300 * time.Millisecond

var ErrNoPage = errors.New("the broker does not offer this page on its Kafka listener")

// GetJSON reads a status page over the Kafka listener. It uses the admin listener if
// the user names one or the broker offers the page only there.
func (c *Flags) GetJSON(ctx context.Context, path string, into any) error {
	if c.Admin == "" {
		if err := c.GetPage(ctx, path, into); !errors.Is(err, ErrNoPage) {
			return err
		}
	}
	return c.GetFromAdmin(ctx, path, into)
}

// GetPage reads a status page over the Kafka listener.
func (c *Flags) GetPage(ctx context.Context, path string, into any) error {
	return c.getPage(ctx, path, into, (*Connection).FirstPage)
}

// GetPageOfOne is GetPage for a page that begins work on a broker: it asks only one.
func (c *Flags) GetPageOfOne(ctx context.Context, path string, into any) error {
	return c.getPage(ctx, path, into, func(conn *Connection, ctx context.Context, path string) (*report.Page, error) {
		return askPage(ctx, conn.SeedBrokers()[0], path)
	})
}

func (c *Flags) getPage(ctx context.Context, path string, into any, ask func(*Connection, context.Context, string) (*report.Page, error)) error {
	return c.WithConn(ctx, func(ctx context.Context, conn *Connection) error {
		page, err := ask(conn, ctx, path)
		if err != nil {
			return err
		}
		c.Stale = page.Stale
		switch u, _ := url.Parse(path); page.Status {
		case http.StatusOK:
			return json.Unmarshal(page.Body, into)
		case http.StatusNotFound:
			return TopicError(u.Query().Get("topic"), kerr.UnknownTopicOrPartition)
		}
		return errors.New(page.Error)
	})
}

// FirstPage asks the seed brokers in turn, without waiting for a silent one. A page
// from a broker that is cut off from the controller counts only if no better one
// follows.
func (conn *Connection) FirstPage(ctx context.Context, path string) (*report.Page, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		page *report.Page
		err  error
	}
	seeds := conn.SeedBrokers()
	results := make(chan result, len(seeds))
	var stale *report.Page
	var failed error
	for asked, answered := 0, 0; answered < len(seeds); {
		if asked < len(seeds) {
			go func(broker kmsg.Requestor) {
				page, err := askPage(ctx, broker, path)
				results <- result{page, err}
			}(seeds[asked])
			asked++
		}
		select {
		case r := <-results:
			// During an upgrade only some brokers offer the traffic, and measuring outlasts hedgeDelay.
			lacks := errors.Is(r.err, ErrNoPage)
			if lacks && path != report.TrafficPath || r.err == nil && !r.page.Stale {
				return r.page, r.err
			}
			if lacks {
				failed = r.err
			}
			answered, stale, failed = answered+1, cmp.Or(stale, r.page), cmp.Or(failed, r.err)
		case <-time.After(hedgeDelay):
		case <-ctx.Done():
			answered, failed = len(seeds), ctx.Err()
		}
	}
	if stale != nil {
		return stale, nil
	}
	return nil, failed
}

// PageOf reads a page that one broker must answer.
func (conn *Connection) PageOf(ctx context.Context, broker int32, path string, into any) error {
	page, err := askPage(ctx, conn.Broker(int(broker)), path)
	if err != nil {
		return err
	}
	if page.Status != http.StatusOK {
		return errors.New(page.Error)
	}
	return json.Unmarshal(page.Body, into)
}

func askPage(ctx context.Context, broker kmsg.Requestor, path string) (*report.Page, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(api.OwnTag, []byte(path))
	resp, err := req.RequestWith(ctx, broker)
	if err != nil && (ConnectionLost(err) || ctx.Err() != nil) {
		return nil, err
	}
	var page report.Page
	if err != nil || json.Unmarshal(api.OwnTagOf(&resp.UnknownTags), &page) != nil {
		return nil, ErrNoPage
	}
	if page.Status == http.StatusServiceUnavailable {
		return nil, &KafkaError{Kafka: kerr.BrokerNotAvailable, Sentence: page.Error}
	}
	if page.Status == http.StatusForbidden {
		return nil, &KafkaError{Kafka: kerr.ClusterAuthorizationFailed, Sentence: page.Error}
	}
	return &page, nil
}

// WarnOfGaps says what the latest page lacks.
func (c *Flags) WarnOfGaps(unanswered []report.Unanswered) {
	if c.Stale {
		c.Notef("warning: the broker reaches no controller, so this may be out of date; see `strandline cluster status`")
	}
	for _, u := range unanswered {
		c.Notef("warning: broker %d did not answer, so its replicas are not included: %s", u.Broker, u.Error)
	}
}

// Command returns a command line that reaches the same cluster as this one.
func (c *Flags) Command(args string) string {
	if c.bootstrapFrom >= fromFile {
		args += " -b " + output.ShellWord(c.Bootstrap)
	}
	for _, name := range c.commandConfigs {
		if c.security.protocol() != config.Plaintext {
			args += " --command-config " + output.ShellWord(name)
		}
	}
	return "strandline " + args
}
