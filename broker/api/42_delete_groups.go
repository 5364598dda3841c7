package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/access"
	"strandline/metadata/request"
)

// groupsAtOnce bounds the groups of one request that are handled in parallel. Groups of
// one partition then share a batch.
const groupsAtOnce = 64

// eachGroup calls fn for the numbers below n, at most concurrentGroupsMax at a time.
func (c *Conn) eachGroup(n int, fn func(i int)) {
	var workers sync.WaitGroup
	next := make(chan int)
	for range min(n, groupsAtOnce) {
		workers.Go(func() {
			defer c.Quota.Work().End()
			for i := range next {
				fn(i)
			}
		})
	}
	for i := range n {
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
	c.eachGroup(len(resp.Groups), func(i int) {
		g := &resp.Groups[i]
		if g.ErrorCode = h.check(c, access.Delete, access.Group, g.Group); g.ErrorCode != codeNone {
			return
		}
		if err := h.deleteGroup(ctx, g.Group); err != nil {
			g.ErrorCode = h.groupCode(req.Key(), g.Group, err)
		}
	})
	return resp
}

// noteWait bounds the wait for the controller, because DeleteGroups has no timeout of its own.
const noteWait = 15 * time.Second

// deleteGroup deletes a group, and keeps a later recovery of other topics from restoring its offsets.
func (h *Handler) deleteGroup(ctx context.Context, id string) error {
	if err := h.changeQueues(ctx, id, func() error { return h.cfg.GroupAdmin.Delete(ctx, id) }); err != nil || !h.cfg.Cluster.Image().RestWaits() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, noteWait)
	defer cancel()
	_, err := h.cfg.Cluster.Submit(ctx, request.NoteDeletedGroup{Group: id})
	return err
}
