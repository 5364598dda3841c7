package topic

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/broker/extension"
)

// DeleteOptions changes the checks that precede a deletion.
type DeleteOptions struct {
	Force    bool // delete even a coordinator's topic
	WillWait bool // the caller will wait until the topic's objects are deleted
	// ID, unless it is zero, spares a later topic of the same name.
	ID kadm.TopicID
}

func (o DeleteOptions) check(ctx context.Context, c *client.Flags, name string) error {
	if err := guardInternalTopic(name, o.Force); err != nil || !o.WillWait {
		return err
	}
	_, err := Status(ctx, c, name) // the wait must be possible before anything is deleted
	return err
}

// Deleted describes a deleted topic.
type Deleted struct {
	ID   kadm.TopicID
	Undo Undo
}

// Delete deletes a topic. It does not wait for the objects in the tier.
func Delete(ctx context.Context, c *client.Flags, name string, opts DeleteOptions) (deleted Deleted, err error) {
	if err := opts.check(ctx, c, name); err != nil {
		return deleted, err
	}
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		began := time.Now()
		deleted.Undo = undoOfDelete(name, askUndo(ctx, conn, url.Values{"topic": {name}})).startingAt(began)
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.TimeoutMillis = max(1, c.TimeoutMillis()-int32(time.Since(began).Milliseconds()))
		req.TopicNames = []string{name}
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
		if opts.ID != (kadm.TopicID{}) {
			req.Topics[0] = kmsg.DeleteTopicsRequestTopic{TopicID: opts.ID}
		}
		if deleted.Undo.Possible() {
			req.UnknownTags.Set(extension.Tag, []byte{1}) // asks for the records that were not uploaded
		}
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 {
			return client.ErrNoAnswer
		}
		t := &resp.Topics[0]
		deleted.ID = t.TopicID
		deleted.Undo.Unsaved = string(extension.TagOf(&t.UnknownTags))
		return ErrorWithBrokerMessage(name, kerr.ErrorForCode(t.ErrorCode), *cmp.Or(t.ErrorMessage, new(string)))
	})
	return deleted, err
}
