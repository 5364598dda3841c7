package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/extension"
)

// ErrActionUnknown means that the broker is of an earlier release, or no Strandline.
var ErrActionUnknown = errors.New("the broker does not know this command; upgrade it")

// RequestAction asks one broker to run the admin action at path, and decodes the JSON response into result.
func (conn *Connection) RequestAction(ctx context.Context, broker kmsg.Requestor, path string, result any) error {
	return conn.RequestActionWithBody(ctx, broker, path, nil, result)
}

// RequestActionWithBody is RequestAction for an action that takes a body, which is sent as JSON.
func (conn *Connection) RequestActionWithBody(
	ctx context.Context, broker kmsg.Requestor, path string, body, result any,
) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = extension.AdminActionElectionType, []kmsg.ElectLeadersRequestTopic{}
	req.UnknownTags.Set(extension.Tag, []byte(path))
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		req.UnknownTags.Set(extension.ActionBodyTag, data)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	var response report.StatusResponse
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case err != nil && !errors.Is(err, kerr.InvalidRequest):
		return err
	case json.Unmarshal(extension.TagOf(&resp.UnknownTags), &response) != nil:
		return ErrActionUnknown
	case response.Status == http.StatusServiceUnavailable:
		return &KafkaError{Kafka: kerr.BrokerNotAvailable, Sentence: response.Error}
	case response.Status == http.StatusNotFound:
		return ErrActionUnknown
	case response.Status != http.StatusOK:
		return errors.New(response.Error)
	}
	return json.Unmarshal(response.Body, result)
}
