package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/admin/client"
	"strandline/admin/report"
	ops "strandline/admin/topic"
)

func (f *topicFlags) remove(ctx context.Context, name string) error {
	id, err := ops.Delete(ctx, f.Flags, name, ops.DeleteOptions{Force: f.force, WillWait: f.wait})
	result := map[string]any{"topic": name, "deleted": true}
	var unanswered []report.UnansweredBroker
	if err == nil && f.wait {
		unanswered, err = f.awaitDeletion(ctx, ops.IDText(id))
	}
	if err != nil {
		return err
	}
	for _, u := range unanswered {
		result["unanswered"] = unanswered
		f.Notef("warning: broker %d did not answer (%s); it deletes its replicas when it returns", u.Broker, u.Error)
	}
	return f.Print(result, "deleted topic "+name)
}

// awaitDeletion polls until the tier holds no object of a deleted topic and no broker
// hosts it. It returns the brokers that could not be asked.
func (f *topicFlags) awaitDeletion(ctx context.Context, id string) ([]report.UnansweredBroker, error) {
	defer f.NoteIfSlow("the topic's objects to be deleted, which starts after remote.object.delete.delay.ms and remote.recovery.window.ms")()
	ctx, cancel := f.withWaitTimeout(ctx)
	defer cancel()
	for lone := false; ; {
		var sizes report.TopicSizes
		var err error
		if !lone {
			err = f.GetStatus(ctx, report.SizesPath, &sizes)
			lone = errors.Is(err, client.ErrStatusUnsupported)
		}
		if lone {
			err = f.GetFromAdmin(ctx, report.TierPath, &sizes) // the tier's status has the same "deleting" field
		}
		switch _, hosted := sizes.Local[id]; {
		case err == nil && !f.Stale && !hosted && !slices.Contains(sizes.Deleting, id):
			return sizes.Unanswered, nil
		case err != nil && ctx.Err() == nil:
			return nil, fmt.Errorf("the topic is deleted, but the state of its objects is unknown: %w", err)
		}
		if !client.Pause(ctx, client.RetryPause) {
			return nil, &client.ExplainedError{Err: errors.New("the topic is deleted, but its objects are not yet; the broker deletes them after remote.object.delete.delay.ms and remote.recovery.window.ms, and `strandline tier status` names any other cause")}
		}
	}
}
