package recovery

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPlanNamesNoHiddenTopic(t *testing.T) {
	lost, fresh := newWorld(t, "lost", 3, nil), newWorld(t, "fresh", 1, nil)
	for _, name := range []string{"orders", "secret", "secret.v-2", "secret-taken"} {
		lost.create(name, 3, nil)
	}
	fresh.create("secret-taken", 1, nil)
	for _, r := range []Request{{}, {Names: []string{"orders"}}} {
		p := fresh.plan(r, lost)
		p.addLostRecords(LostRecords{Topic: "secret"}, "gone")
		p.addLostRecords(LostRecords{Topic: "orders", To: 2}, "/d/secret-0")
		p.warn(newFinding("any", "orders"), "see %s", "secret-0.1f-delete")
		whole := Progress{Plan: &p.plan}
		if err := p.obstacleError(); err != nil {
			whole.Error = err.Error()
		}
		before, _ := json.Marshal(whole)

		shown := whole.Hiding(func(topic string) bool { return strings.HasPrefix(topic, "secret") }).(Progress)
		text, _ := json.Marshal(shown)
		require.NotContains(t, string(text), "secret")
		require.Equal(t, "orders", shown.Plan.Topics[0].Name)
		require.Equal(t, len(p.plan.Topics)-1, shown.Plan.HiddenTopics)
		require.Contains(t, string(text), "offsets 0 to 1 of orders-0 are lost")
		require.Len(t, shown.Plan.Lost, len(p.plan.Lost))
		require.Equal(t, whole.Error == "", shown.Error == "")

		after, _ := json.Marshal(whole.Hiding(nil))
		require.JSONEq(t, string(before), string(after), "the next caller gets the whole plan")
	}
}
