package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/api"
)

// Act asks one broker to run the admin action at path, and decodes the result into into.
func (conn *Connection) Act(ctx context.Context, broker kmsg.Requestor, path string, into any) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.Topics = api.Action, []kmsg.ElectLeadersRequestTopic{}
	req.UnknownTags.Set(api.OwnTag, []byte(path))
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	var page report.Page
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case err != nil && !errors.Is(err, kerr.InvalidRequest):
		return err
	case json.Unmarshal(api.OwnTagOf(&resp.UnknownTags), &page) != nil:
		return errors.New("the broker does not know this command; upgrade it")
	case page.Status == http.StatusServiceUnavailable:
		return &KafkaError{Kafka: kerr.BrokerNotAvailable, Sentence: page.Error}
	case page.Status != http.StatusOK:
		return errors.New(page.Error)
	}
	return json.Unmarshal(page.Body, into)
}
