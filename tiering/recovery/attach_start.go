package recovery

import (
	"context"
	"errors"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// AttachAndWait carries out an attachment, for a node that attaches while it starts. A refused attachment may have a
// plan too.
func (s *Service) AttachAndWait(ctx context.Context, r Request) (*Plan, error) {
	r.Attach, r.Execute = true, true
	j, err := s.startOrJoinJob(r, cluster.NewUUID().String())
	if err != nil {
		return nil, err
	}
	select {
	case <-j.ended:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	run := j.report()
	if run.State == Failed {
		return run.Plan, errors.New(run.Error)
	}
	return run.Plan, nil
}

// AtEarlierStart returns r with the time at which an earlier start has attached r's topics, if r's time is relative.
// Such a time differs at each start, and an attached topic cannot change its time.
func (r Request) AtEarlierStart(img *image.Image) Request {
	for t := range img.Topics() {
		if r.AsOfIsRelative && t.AttachedAsOfMs() != 0 && r.concerns(t.Name, t.ID) {
			r.AsOfMs = t.AttachedAsOfMs()
		}
	}
	return r
}

// WasAttached reports whether an earlier run has finished an attachment like r: the named topics, or else all attached
// ones, are served in its mode and as of its time. The source may have more topics by now.
func (r Request) WasAttached(img *image.Image) bool {
	missing, served := slices.Clone(r.Names), 0
	for t := range img.Topics() {
		if !t.IsAttached() || !r.concerns(t.Name, t.ID) {
			continue
		}
		if t.Hold == cluster.HoldOffline || t.AttachMode() != r.modeFor(t.Name) || t.AttachedAsOfMs() != r.asOfFor(t.Name) {
			return false
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return isNamed([]string{name}, t.Name, t.ID) })
		if t.Name != cluster.SchemasTopic { // every attachment has it
			served++
		}
	}
	return served > 0 && len(missing) == 0
}
