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
		p.lose(&LostRecords{Topic: "secret"}, "offsets 1 to 2 of secret-0 are lost")
		p.warn("see secret.v-2-10.")
		whole := Progress{Plan: &p.plan}
		if err := p.obstacle(); err != nil {
			whole.Error = err.Error()
		}
		before, _ := json.Marshal(whole)

		shown := whole.Hiding(func(topic string) bool { return strings.HasPrefix(topic, "secret") }).(Progress)
		text, _ := json.Marshal(shown)
		require.NotContains(t, string(text), "secret")
		require.Equal(t, "orders", shown.Plan.Topics[0].Name)
		require.Equal(t, len(p.plan.Topics)-1, shown.Plan.HiddenTopics)
		require.Len(t, shown.Plan.Lost, len(p.plan.Lost))
		require.Equal(t, whole.Error == "", shown.Error == "")

		after, _ := json.Marshal(whole.Hiding(func(string) bool { return false }))
		require.JSONEq(t, string(before), string(after), "the next caller gets the whole plan")
	}
}
