package mirrorcoord

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/mirror"
	"strandline/broker/mirror/source"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// NameGuard keeps automatic topic creation from taking a name that a mirror needs. It asks the source each time, so it
// works on every broker and depends on no round.
type NameGuard struct {
	Metadata Metadata
	Sources  *source.Pool
}

// Refusals returns the reason for each topic that must not be created automatically: a mirror selects it, and
// the mirror's source lists it or does not answer.
func (g NameGuard) Refusals(ctx context.Context, topics []string) map[string]error {
	refusals := map[string]error{}
	img, err := currentImage(ctx, g.Metadata) // the mirror may be new
	if err != nil {
		for _, name := range topics {
			refusals[name] = err
		}
		return refusals
	}
	for _, m := range img.Mirrors() {
		selected := selectedBy(img, m, topics)
		if len(selected) == 0 {
			continue
		}
		listed, err := g.listedAtSource(ctx, m.Name, selected)
		for _, name := range selected {
			if err != nil {
				refusals[name] = fmt.Errorf(
					"mirror %s selects this name, and its source does not say whether it has the topic (%s); create the topic by hand, or use `mirror alter --exclude`",
					m.Name,
					err.Error(),
				)
			} else if listed[name] {
				refusals[name] = fmt.Errorf("mirror %s copies this topic from its source; see `strandline mirror status`",
					m.Name)
			}
		}
	}
	return refusals
}

func (g NameGuard) listedAtSource(ctx context.Context, mirrorName string, topics []string) (map[string]bool, error) {
	client, err := g.Sources.Client(mirrorName)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return sourceReader{client.Client}.lists(ctx, topics)
}

// selectedBy returns the topics that a mirror would copy if its source listed them.
func selectedBy(img *image.Image, m request.Mirror, topics []string) []string {
	selection, err := mirror.NewSelection(m.Topics, m.Exclude, m.Groups)
	if err != nil { // such a mirror copies nothing
		return nil
	}
	promoted := img.PromotedTopics(m.Name)
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		_, wasPromoted := slices.BinarySearch(promoted, name)
		return wasPromoted || !selection.Topic(name)
	})
}

// lists reports for each topic whether the source has it and lets the mirror's user describe it.
func (s sourceReader) lists(ctx context.Context, topics []string) (map[string]bool, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := s.metadata(ctx, req)
	if err != nil {
		return nil, err
	}
	listed := map[string]bool{}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			err := kerr.ErrorForCode(t.ErrorCode)
			listed[*t.Topic] = !errors.Is(err, kerr.UnknownTopicOrPartition) &&
				!errors.Is(err, kerr.TopicAuthorizationFailed) && !errors.Is(err, kerr.InvalidTopicException)
		}
	}
	for _, name := range topics {
		if _, answered := listed[name]; !answered {
			return nil, errNoAnswer
		}
	}
	return listed, nil
}
