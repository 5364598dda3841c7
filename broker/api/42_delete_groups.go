package api

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/metadata/access"
	"strandline/metadata/request"
)

// concurrentGroupsMax limits how many groups of a request are handled in parallel. Parallel handling lets groups on the
// same offsets partition share a record batch.
const concurrentGroupsMax = 64

// forEachGroupParallel calls fn for each index below groupCount, at most concurrentGroupsMax at a time.
func (c *Conn) forEachGroupParallel(groupCount int, fn func(i int)) {
	var workers sync.WaitGroup
	next := make(chan int)
	for range min(groupCount, concurrentGroupsMax) {
		workers.Go(func() {
			defer c.Quota.MeasureWork().End()
			for i := range next {
				fn(i)
			}
		})
	}
	for i := range groupCount {
		next <- i
	}
	close(next)
	workers.Wait()
}

// deleteGroups deletes empty groups with their offsets, each independently.
func (h *Handler) deleteGroups(ctx context.Context, c call, req *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	seen := map[string]bool{}
	for _, id := range req.Groups {
		if seen[id] {
			continue
		}
		seen[id] = true
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group = id
		resp.Groups = append(resp.Groups, g)
	}
	c.forEachGroupParallel(len(resp.Groups), func(i int) {
		g := &resp.Groups[i]
		if g.ErrorCode = h.authorize(c, access.Delete, access.Group, g.Group); g.ErrorCode != codeNone {
			return
		}
		if err := h.deleteGroup(ctx, g.Group); err != nil {
			g.ErrorCode = h.groupErrorCode(req.Key(), g.Group, err)
		}
	})
	return resp
}

// groupDeletionTimeout bounds the wait for the controller, because DeleteGroups has no timeout of its own.
const groupDeletionTimeout = 15 * time.Second

// deleteGroup deletes a group, and ensures that recovering other topics from the object store later does not restore
// its offsets. It does so for a missing group too, so that a retry completes a deletion that reached no controller.
func (h *Handler) deleteGroup(ctx context.Context, id string) error {
	err := h.changeShareOffsets(ctx, id, func() error { return h.cfg.GroupAdmin.Delete(ctx, id) })
	gone := err == nil || errors.Is(err, group.ErrGroupIDNotFound)
	if !gone || !h.cfg.Cluster.Image().RecoveryUnfinished() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, groupDeletionTimeout)
	defer cancel()
	_, noteErr := h.cfg.Cluster.Submit(ctx, request.NoteDeletedGroup{Group: id})
	return cmp.Or(noteErr, err)
}
