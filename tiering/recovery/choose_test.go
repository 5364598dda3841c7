package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/catalog"
	"strandline/metadata/command"
)

func TestARefusalGivesTheIDThatBringsADeletedTopicBack(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.owns = true
	old := catalog.DeletedTopic{Topic: idOf("old"), Name: "t", Partitions: 1, DeletedMs: 1000}
	deleted := []catalog.DeletedTopic{old}
	plan := func(nameOrID string) Plan {
		v := w.survey()
		v.now = time.UnixMilli(3000)
		v.deleted = deleted
		return newPlan(v, Request{Names: []string{nameOrID}}, w.broker, "").plan
	}

	w.create("t", 1, nil) // as a producer does
	refused := plan("t")
	require.Len(t, refused.Obstacles, 1)
	require.Contains(t, refused.Obstacles[0],
		"--topic "+old.Topic.String()+" brings back the topic that was deleted at 1970-01-01T00:00:01Z")

	w.do(command.TopicDeleted{Topic: idOf("t")})
	deleted = append(deleted, catalog.DeletedTopic{Topic: idOf("t"), Name: "t", Partitions: 1, DeletedMs: 2000})
	require.Equal(t, idOf("t").String(), plan("t").Topics[0].ID, "the name chooses the topic that was deleted last")

	advised := plan(old.Topic.String())
	require.Empty(t, advised.Obstacles)
	require.Len(t, advised.Topics, 1)
	require.Equal(t, old.Topic.String(), advised.Topics[0].ID)
}
