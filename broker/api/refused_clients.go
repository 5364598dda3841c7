package api

import (
	"cmp"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/ratelimit"
)

const (
	// A client is logged once in refusalWarnInterval for each code and each topic or group. A code gets at most
	// refusalWarningsMax lines in that time.
	refusalWarnInterval = time.Minute
	refusalWarningsMax  = 10
	// refusalTextBytesMax bounds each name and error in such a line, because clients choose them.
	refusalTextBytesMax = 500
)

// refusedItem is one error of a response, with the names that are known of its subject.
type refusedItem struct {
	outcome
	topic, group, instanceID, transactionalID string
}

// newRefusalLimits returns a limit for each code, so that a flood of one hides no other.
func newRefusalLimits() map[int16]*ratelimit.Log {
	limits := map[int16]*ratelimit.Log{}
	for code := range clientFaults {
		limits[code] = &ratelimit.Log{KindsMax: refusalWarningsMax}
	}
	return limits
}

// recordError counts an error code. If it is the client's fault, it logs the client and what describe returns.
func (h *Handler) recordError(c *call, code int16, describe func() refusedItem) {
	h.cfg.Errors.add(c.Key, code)
	if code != codeNone && isClientFault(c.Key, code) {
		h.warnOfClient(c, code, describe())
	}
}

// recordErrors calls recordError for each error of a response. req may be nil.
func (h *Handler) recordErrors(c *call, req kmsg.Request, resp kmsg.Response) {
	h.errorFields.eachError(resp, func(code int16, item, parent reflect.Value) {
		h.recordError(c, code, func() refusedItem {
			asked := reflect.Indirect(reflect.ValueOf(req))
			return refusedItem{
				outcome:         errorOutcome(code, stringField(item, "ErrorMessage")),
				topic:           cmp.Or(stringField(item, "Topic"), stringField(parent, "Topic")),
				group:           cmp.Or(stringField(asked, "Group"), stringField(asked, "GroupID")),
				instanceID:      stringField(asked, "InstanceID"),
				transactionalID: stringField(asked, "TransactionalID"),
			}
		})
	})
}

// recordErrors is Handler.recordErrors without reflection, for speed.
func (p *produceState) recordErrors() {
	for i := range p.resp.Topics {
		t := &p.resp.Topics[i]
		for j := range t.Partitions {
			if result := &t.Partitions[j]; result.ErrorCode != codeNone {
				p.h.recordError(&p.call, result.ErrorCode, func() refusedItem { return p.describeRefusal(t, result) })
			}
		}
	}
}

func (p *produceState) describeRefusal(
	t *kmsg.ProduceResponseTopic,
	result *kmsg.ProduceResponseTopicPartition,
) refusedItem {
	name := t.Topic
	if topic, code := lookUpTopic(p.h.cfg.Cluster.Image(), p.call.Version >= 13, t.Topic, t.TopicID); code == codeNone {
		name = topic.Name
	}
	return refusedItem{
		outcome:         outcome{result.ErrorCode, result.ErrorMessage},
		topic:           name,
		transactionalID: stringOrEmpty(p.req.TransactionID),
	}
}

func (p *fetchPartition) describeRefusal() refusedItem {
	item := refusedItem{outcome: outcome{code: p.code}}
	if p.topic != nil {
		item.topic = p.topic.Name
	}
	return item
}

// stringField returns a struct's field of type string or *string, or "" if there is none.
func stringField(v reflect.Value, name string) string {
	if !v.IsValid() {
		return ""
	}
	if field := reflect.Indirect(v.FieldByName(name)); field.Kind() == reflect.String {
		return field.String()
	}
	return ""
}

// warnOfClient logs a refusal with the words and the limit of faultCode, which must be in clientFaults.
func (h *Handler) warnOfClient(c *call, faultCode int16, item refusedItem) {
	cut := func(text string) string { return text[:min(len(text), refusalTextBytesMax)] }
	client := c.Client.Identity()
	kind := strings.Join([]string{client.Address, client.User, client.ClientID, cut(item.topic), cut(item.group)}, " ")
	suppressed, ok := h.refusalLimits[faultCode].AllowWithCount(kind, refusalWarnInterval)
	if !ok {
		return
	}
	attrs := []any{"api", kmsg.NameForKey(c.Key), "code", kerr.TypedErrorForCode(item.code).Message}
	addKnown := func(key, text string) {
		if text != "" {
			attrs = append(attrs, key, cut(text))
		}
	}
	addKnown("group", item.group)
	addKnown("group_instance_id", item.instanceID)
	addKnown("transactional_id", item.transactionalID)
	addKnown("topic", item.topic)
	attrs = append(attrs, "client", c.Remote, client.LogAttr())
	addKnown("error", stringOrEmpty(item.text))
	fault := clientFaults[faultCode]
	attrs = append(attrs, "suppressed", suppressed, "remedy", fault.remedy)
	h.cfg.Logger.Warn(fault.message, attrs...)
}
