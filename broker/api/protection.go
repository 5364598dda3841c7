package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// The controller enforces deletion.protection, except for DeleteRecords, which the partition's leader serves.

// currentImage returns an image with every change that was acknowledged before the call.
func (h *Handler) currentImage(ctx context.Context) (*image.Image, error) {
	if h.cfg.Cluster.Image().Clustered() { // a lone broker applies a change before it acknowledges it
		if err := h.cfg.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	return h.cfg.Cluster.Image(), nil
}

// protectionCode returns the error code for a deletion of a topic's records, or codeNone. It deletes nothing without a current
// image, because this broker may not have heard yet that the topic is protected.
func protectionCode(current func() (*image.Image, error), id cluster.TopicID) int16 {
	img, err := current()
	if err != nil {
		return codeRequestTimedOut
	}
	if t, ok := img.TopicByID(id); ok && t.Protected() {
		return codePolicyViolation
	}
	return codeNone
}

// protectionUnsupported returns the refusal of deletion.protection while a node lacks it. The controller refuses it too, but one
// of an older release cannot name the remedy.
func (h *Handler) protectionUnsupported() outcome {
	if why := h.cfg.Cluster.Image().ProtectionUnsupportedReason(); why != "" {
		return errorOutcome(codeInvalidConfig, why)
	}
	return outcome{}
}

// prepareForProtection fills in the hidden topics of a change to a broker, and refuses a topic's key that a node lacks.
func (h *Handler) prepareForProtection(c call, a *request.AlterConfig) outcome {
	if a.Kind == request.BrokerResource {
		rights := h.rights(c)
		for t := range h.cfg.Cluster.Image().Topics() {
			if t.Protected() && !rights.MayList(access.Describe, access.Topic, t.Name) {
				a.HiddenTopics = append(a.HiddenTopics, t.Name)
			}
		}
	}
	if op, named := protectionOp(*a); named && op.Op == request.ConfigSet {
		return h.protectionUnsupported()
	}
	return outcome{}
}

// protectionOp returns the operation on a topic's deletion.protection, if the change has one.
func protectionOp(a request.AlterConfig) (request.ConfigOp, bool) {
	for _, op := range a.Ops {
		if a.Kind == request.TopicResource && op.Key == config.ProtectionKey {
			return op, true
		}
	}
	return request.ConfigOp{}, false
}

// switchesProtectionOff reports whether a change leaves its topic unprotected by naming the key.
func switchesProtectionOff(a request.AlterConfig) bool {
	op, named := protectionOp(a)
	return named && (op.Op == request.ConfigDelete || !config.IsProtected(map[string]string{op.Key: op.Value}))
}

// imageBeforeLifting returns the current image if one of the changes switches deletion.protection off. It returns nil otherwise,
// and if the controller does not answer.
func (h *Handler) imageBeforeLifting(ctx context.Context, changes []request.AlterConfig) *image.Image {
	if !slices.ContainsFunc(changes, switchesProtectionOff) {
		return nil
	}
	img, _ := h.currentImage(ctx)
	return img
}

// auditLifting logs a change that switches deletion.protection off, even that of an anonymous client. It logs the change of an
// unprotected topic too, because another request may have protected the topic since the image before.
func (h *Handler) auditLifting(c call, a request.AlterConfig, before *image.Image, code int16) {
	result, changed := auditResult(code)
	if !changed || !switchesProtectionOff(a) {
		return
	}
	was := "unknown"
	if before != nil {
		t, exists := before.Topic(a.Name)
		was = strconv.FormatBool(exists && t.Protected())
	}
	rights := h.rights(c)
	h.cfg.Audit.Lifting(rights.Caller, rights.API, fmt.Sprintf("topic %s, %s=false, was %s", a.Name, config.ProtectionKey, was), result)
}
