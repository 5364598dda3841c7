package process

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"strandline/integration/kit"
)

func TestDevCreatesTheDeclaredTopics(t *testing.T) {
	t.Parallel()
	s, _ := newDev(t, "--data-dir", t.TempDir())
	s.Env("KAFKA_CREATE_TOPICS=orders:3:2,short:1,no/name:1:1,odd:1:1:shred,huge:2000000000:1,users:1:1:compact")
	s.MustStart()
	sh := shell{s, t}
	require.Equal(t, "orders\nusers\n", sh.does("", "topic", "list"))
	require.Regexp(t, `cleanup.policy\W+compact`, sh.does("", "topic", "describe", "users"))
	sh.does("kept\n", "produce", "orders")
	require.Zero(t, s.Stop())
	for _, bad := range []string{"short:1", "no/name", "odd", "huge"} {
		require.Regexp(t, "level=WARN .*KAFKA_CREATE_TOPICS.*"+bad, s.Log())
	}

	s.Env("KAFKA_CREATE_TOPICS=orders:5:1,later:1:1")
	s.MustStart()
	require.Regexp(t, `(?s)later +1 .*orders +3 `, sh.does("", "topic", "list", "--long"))
	require.Equal(t, "kept\n", sh.does("", "consume", "orders", "--exit-at-end"))
	require.NotRegexp(t, "level=WARN .*topic=orders", s.Log())
}

func TestTheJobThatDeclaresATopicCanRunAgain(t *testing.T) {
	t.Parallel()
	var job struct {
		Spec struct {
			Template struct {
				Spec struct{ Containers []struct{ Args []string } }
			}
		}
	}
	sh := shell{kit.Start(t, nil), t}
	recipe := kit.Recipe(t, "../../docs/kubernetes.md", "Declaring topics", "yaml")
	require.NoError(t, yaml.Unmarshal([]byte(recipe), &job))
	command := strings.Join(job.Spec.Template.Spec.Containers[0].Args, " ")
	require.Contains(t, sh.line(0, "%s", command), "created topic")
	require.Contains(t, sh.line(0, "%s", command), "already exists")
}
