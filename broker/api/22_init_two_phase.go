package api

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// initProducerIDTwoPhaseVersion is the version of InitProducerId that can ask for two-phase commit.
const initProducerIDTwoPhaseVersion = 6

// initProducerIDOrTwoPhase serves InitProducerId up to v6, refusing v6's two-phase commit options with Kafka's error
// codes. kmsg does not support v6, so its extra fields are decoded and encoded by hand. Serve has already validated the
// field lengths.
func (h *Handler) initProducerIDOrTwoPhase(ctx context.Context, c call, out *wire.Out) (DeferredResponse, error) {
	if c.Version != initProducerIDTwoPhaseVersion {
		return syncHandler((*Handler).initProducerID)(h, ctx, c, out)
	}
	const timeoutAndProducerBytes, noTags = 4 + 8 + 2, 0
	idBytes, at := binary.Uvarint(c.Body) // the id's length plus one; 0 is null
	at += max(int(idBytes)-1, 0) + timeoutAndProducerBytes
	twoPhase, keepPrepared := c.Body[at] != 0, c.Body[at+1] != 0

	older, req := c.Request, kmsg.NewPtrInitProducerIDRequest()
	older.Version, older.Body = initProducerIDTwoPhaseVersion-1, append(c.Body[:at:at], noTags)
	if err := h.decode(&older, req, false); err != nil {
		return nil, err
	}
	resp := &kmsg.InitProducerIDResponse{
		ProducerID:    int64(cluster.NoProducerID),
		ProducerEpoch: int16(cluster.NoProducerEpoch),
	}
	switch transactional := req.TransactionalID != nil && *req.TransactionalID != ""; {
	case transactional && twoPhase:
		resp.ErrorCode = codeTxnIDAuthorizationFailed
	case transactional && keepPrepared:
		resp.ErrorCode = codeUnsupportedVersion
	default:
		resp = h.initProducerID(ctx, c, req)
	}
	h.recordErrors(&c, req, resp)
	c.throttle(resp)
	respond(out, &older, twoPhaseResponse{resp})
	return nil, nil
}

// twoPhaseResponse adds version 6's fields for an ongoing transaction's producer, which are always -1.
type twoPhaseResponse struct{ *kmsg.InitProducerIDResponse }

// AppendTo inserts an id and an epoch of -1 before the empty list of tags.
func (r twoPhaseResponse) AppendTo(b []byte) []byte {
	b = r.InitProducerIDResponse.AppendTo(b)
	b = binary.BigEndian.AppendUint64(b[:len(b)-1], ^uint64(0))
	return append(binary.BigEndian.AppendUint16(b, ^uint16(0)), 0)
}
