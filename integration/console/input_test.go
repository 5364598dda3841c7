package console_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// This test needs no browser.
func TestFormsKeepTheirInputAndNameTheirFields(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "typed")
	c.CreateTopic(topic, 1, 3)
	c.Write(topic, 0, kit.Numbered("r", 1200)...)
	commitOffsets(t, c, topic, topic, 1679)
	require.NotEmpty(t, describedTopic(c, topic))
	get := func(path string) (int, string) {
		return c.Node(1).Get("/console/" + strings.ReplaceAll(path, "=T", "="+topic))
	}
	problem := regexp.MustCompile(`<p class="notice problem.*`)
	for path, want := range map[string][]string{
		"records?topic=T&offset=1,100+":                                        {">1100</a>"},
		"records?topic=T&offset=1,10&q=typed":                                  {"Offset 1,10: want a number", `value="typed"`},
		"records?topic=T&from=time&time=":                                      {"the time needs a date", `name="time"`},
		"records?topic=T&partition=7":                                          {"no partition 7", `value="7"`},
		"topic/trim?name=T&before=offset&offset=1,100":                         {"--before</span> 1100"},
		"topic/trim?name=T&before=offset&offset=9,999":                         {"“All of them” deletes", `value="9,999"`},
		"topic/trim?name=T&before=age&age=soon":                                {"Older than soon", `value="soon"`},
		"group/reset?name=T&to=shift&shift=-1,000":                             {"--shift-by</span> -1000"},
		"group/reset?name=T&to=offset&offset=x":                                {"Offset x: want a number", `value="x"`},
		"group/reset?name=T&to=age&age=soon":                                   {"Some time ago soon"},
		"group/reset?name=T&to=latest&topics=a:b":                              {"Topics a:b"},
		"group/reset?name=T&to=file&file=":                                     {"Offsets from a file: it has no"},
		"topic/alter?name=T&value.retention.ms=abc":                            {"retention.ms abc: want a time such as 7d", `value="abc"`},
		"topic/alter?name=T&value.retention.ms=-5":                             {"at least -1", `value="-5"`},
		"topic/alter?name=T&value.local.retention.ms=1d&value.retention.ms=1h": {"set local.retention.ms no higher"},
		"topic/alter?name=T&value.retention.ms=&shown.retention.ms=1":          {"nothing to apply"},
		"events?since=2027-01-09+18:00":                                        {`value="2027-01-09 18:00"`, "2027-01-09 18:00Z"},
		"mirrors?name=nope":                                                    {"there is no mirror nope"},
		"topic/alter?name=T&value.retention.ms=unlimited":                      {"retention.ms=-1"},
		"topic/alter?name=T&value.segment.bytes=2,000,000":                     {"segment.bytes=2000000"},
		"topic/alter?name=T&partitions=0":                                      {"Partitions 0: want a number from 1"},
		"topics/create?configs=oops":                                           {"under Other configs", ">oops</textarea>"},
		"topics/create?retention.ms=-1&configs=retention.ms%3D1000":            {"contradicts Retention"},
		"group?name=T": {"479 beyond the end", `id="beyond"`},
	} {
		var page string
		kit.Eventually(t, waitTimeout, "the cluster answers in time", func() bool {
			var status int
			status, page = get(path)
			return status != http.StatusServiceUnavailable
		})
		for _, text := range want {
			require.Contains(t, page, text, path)
		}
		require.NotRegexp(t, "--|[A-Z]_[A-Z]", problem.FindString(page), path)
		require.NotContains(t, page, "caught up", path)
	}

	// An export begins at the first row of its page, also after paging back.
	link := func(page, attribute string) string {
		href := regexp.MustCompile(attribute + ` href="(.*?)"`).FindStringSubmatch(page)[1]
		_, body := c.Node(1).Get(strings.ReplaceAll(href, "&amp;", "&"))
		return body
	}
	_, page := get("records?topic=T&from=start")
	page = link(link(page, `rel="next"`), `rel="next"`)
	require.Equal(t, 1100, strings.Count(link(page, `id="export"`), "\n"))
	require.Equal(t, 1150, strings.Count(link(link(page, `rel="prev"`), `id="export"`), "\n"))
}

func TestAShorterRetentionShowsItsUndo(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":          "file://" + t.TempDir(),
		"remote.recovery.window.ms": "86400000",
	})
	_, stderr, code := s.CLI("", "topic", "create", "orders", "--config", "remote.storage.enable=true")
	require.Zero(t, code, stderr)
	const review = "/console/topic/alter?name=orders&value.retention.ms=1h"
	_, page := s.Get(review)
	require.Contains(t, page, "This can be undone for 1 day, beginning with <code>strandline topic restore orders")
	require.NotContains(t, page, "cannot be undone")
	_, page = s.Get(review + "&value.remote.storage.enable=false&value.remote.log.delete.on.disable=true")
	require.Contains(t, page, "This can be undone for 1 day, beginning with <code>strandline topic restore orders")
}
