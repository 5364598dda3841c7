package topiccreate

import (
	"context"
	"errors"
	"time"

	"strandline/metadata/request"
)

// ensureTimeout keeps a partition that cannot open from blocking the caller of Ensure.
const ensureTimeout = 30 * time.Second

// Ensure creates a topic as Submit does. A topic of that name stays as it is, and is no error.
func (s *Submitter) Ensure(ctx context.Context, topic request.NewTopic) error {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	result, err := s.Submit(ctx, request.CreateTopics{Topics: []request.NewTopic{topic}})
	if err != nil {
		return err
	}
	err = result.(request.CreateTopicsResult).Topics[0].Err
	if errors.Is(err, request.ErrTopicExists) {
		return nil
	}
	return err
}
