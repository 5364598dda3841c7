package console_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// linkDelay is the round trip of a tunnel to a distant broker.
const linkDelay = 160 * time.Millisecond

// browseFromAfar opens a tab whose requests are delayed.
func browseFromAfar(t *testing.T, node *kit.Server) (*tab, *kit.Proxy) {
	link := kit.StartProxy(t, strings.TrimPrefix(node.Admin, "http://"))
	link.Set(func(*http.Request) kit.Fault { return kit.Fault{Delay: linkDelay} })
	b := browse(t, node)
	b.base = "http://" + link.Addr
	return b, link
}

// SendTwice sends a form twice without the page's script. As at a double click, the browser drops the first request
// soon after it has arrived.
func (ta *tab) SendTwice() {
	ta.t.Helper()
	ta.Navigating(func() {
		eval[bool](ta, fmt.Sprintf(
			`(f => (f.submit(), setTimeout(() => f.submit(), %d), true))(document.querySelector('[name=once]').form)`,
			linkDelay.Milliseconds()+5))
	})
}

// Go runs a script that leads to another page, such as a reload.
func (ta *tab) Go(script string) {
	ta.t.Helper()
	ta.Navigating(func() { eval[bool](ta, `setTimeout(() => `+script+`), true`) })
}

// Value returns the present value of a field.
func (ta *tab) Value(selector string) string {
	ta.t.Helper()
	return eval[string](ta, `document.querySelector(`+quoted(selector)+`).value`)
}

// clickWatcher notes in the tab's storage whether the last click met a button, on a page that had only just appeared.
const clickWatcher = `addEventListener('pointerdown', ({target}) => {
	const age = performance.now() - performance.getEntriesByType('navigation')[0].domContentLoadedEventStart;
	sessionStorage.metFreshButton = target.matches('main button') && age < 900;
}, true)`

// DoubleClick clicks a button with the mouse, and the same place again as soon as the outcome shows. It reports whether
// that put the page to the test: a busy machine can take too long for a double click, and the button may have moved.
func (ta *tab) DoubleClick(selector string) (counts bool) {
	ta.t.Helper()
	ta.Await(`!` + element(selector, nil) + `.disabled`)
	at := eval[[]float64](ta, `(e => {
		const {x, y, width, height} = e.getBoundingClientRect();
		return [x + width / 2, y + height / 2];
	})(`+element(selector, nil)+`)`)
	ta.Navigating(func() { run(ta, chromedp.MouseClickXY(at[0], at[1])) })
	run(ta, chromedp.MouseClickXY(at[0], at[1]))
	ta.Await(`document.readyState === 'complete' && !document.querySelector('[aria-busy]')`)
	return eval[bool](ta, `sessionStorage.metFreshButton === 'true'`)
}

func TestADoubleClickActsOnceOnAFormThatFollowsAnOutcome(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "clicked")
	c.CreateTopic(topic, 1, 3)
	b := browse(t, c.Node(1))
	run(b, chromedp.EmulateViewport(1920, 1200))
	_, err := chromedp.Call(b.ctx, page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: clickWatcher})
	require.NoError(t, err)
	stored := func() string { return cli(t, c, "consume", topic, "--exit-at-end", "--format", "%k;") }
	const button = ".fields .primary"
	b.Open("/console/produce?topic=" + topic)
	b.Reloading("[name=value]")

	var key string
	for _, before := range []struct{ partition, notice string }{{"0", ".notice.ok"}, {"7", ".problem"}} {
		b.until("a double click meets the form after "+before.notice, func() bool {
			b.Fill("[name=key]", "earlier")
			b.Fill("[name=partition]", before.partition)
			b.Follow(button)
			b.See(before.notice)
			key = rand.Text()
			b.Fill("[name=key]", key)
			b.Fill("[name=partition]", "0")
			require.True(t, b.holds(`!document.querySelector('`+button+`').disabled`), "an edited form need not wait")
			b.See(".command", key)
			return b.DoubleClick(button)
		})
		require.Equal(t, 1, strings.Count(stored(), key))
	}
	b.Follow(button)
	require.Equal(t, 2, strings.Count(stored(), key), "a later click writes the record again")

	// Another form repeats itself after each error. The second click must not send it.
	b.Open("/console/topics/create?name=" + topic)
	b.Follow(button)
	b.until("a double click meets the form after an error", func() bool {
		sent := eval[int](b, `history.length`)
		counts := b.DoubleClick(button)
		require.True(t, !counts || eval[int](b, `history.length`) == sent+1)
		return counts
	})
}

// earlyApplier clicks Apply as soon as a review shows, and notes whether that sent the form.
const earlyApplier = `addEventListener('DOMContentLoaded', () => {
	const form = document.querySelector('[name=once]')?.form;
	form?.querySelector('.actions button')?.click();
	sessionStorage.appliedEarly ??= form?.ariaBusy === 'true';
})`

func TestADoubleClickDoesNotSkipAReview(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "reviewed")
	c.CreateTopic(topic, 1, 3)
	b := browse(t, c.Node(1))
	b.Open("/console/topic/configs?name=" + topic)
	b.Reloading("[name=partitions]")
	_, err := chromedp.Call(b.ctx, page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: earlyApplier})
	require.NoError(t, err)
	b.Fill("[name=partitions]", "2")
	b.Follow("button", "Review changes")
	b.Await(`sessionStorage.appliedEarly !== undefined`)
	require.Equal(t, "false", eval[string](b, `sessionStorage.appliedEarly`))
	b.Follow("button", "Apply")
	b.See(".notice.ok", "Altered topic")
}

func TestAFilterOutlastsABrokerThatIsDown(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "unfiltered")
	c.CreateTopic(topic, 1, 3)
	b, link := browseFromAfar(t, c.Node(1))
	b.Open("/console/topics")
	b.Reloading("[type=search]")
	link.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	b.Fill("[type=search]", topic)
	b.Press(kb.Enter)
	b.See(".unfiltered", "not applied yet", "does not answer")
	b.Shoot("topics-unfiltered")
	require.Equal(t, topic, b.Value("[type=search]:focus"))
	link.Set(nil)
	b.Await(`!document.querySelector('.unfiltered')`)
	b.See("#topics .pager", "1 topic")
	require.Contains(t, b.Location(), "q="+topic)
}

func TestARecordIsWrittenOnce(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "once")
	c.CreateTopic(topic, 1, 3)
	stored := func() string { return cli(t, c, "consume", topic, "--exit-at-end", "--format", "%h|%v;") }
	b, link := browseFromAfar(t, c.Node(1))
	b.Open("/console/produce?topic=" + topic)
	b.Reloading("[name=value]")
	b.Fill("[name=value]", "a")
	b.Fill("[name=headers]", " trace = abc ")
	b.Navigating(func() { eval[bool](b, `(e => (e.click(), e.click(), true))(document.querySelector('.primary'))`) })
	b.See(".notice.ok", "offset 0")
	b.Go("location.reload()")
	b.See(".notice.ok", "offset 0")
	b.Go("history.back()")
	b.Follow(".fields .primary")
	b.See("#again")
	b.Shoot("sent-again")
	require.Equal(t, "trace=abc;|a;", stored())

	b.Fill("[name=headers]", "")
	b.SendTwice()
	b.See(".notice.ok", "offset 1")

	link.Set(func(r *http.Request) kit.Fault { return kit.Fault{LoseAnswer: r.URL.Path == "/console/produce"} })
	b.Fill("[name=value]", "b")
	b.Click(".fields .primary")
	b.See(".unsent", "the outcome is unknown")
	link.Set(nil)
	b.Follow(".fields .primary")
	b.See(".notice.ok", "offset 2")
	require.Equal(t, "trace=abc;|a;|a;|b;", stored())
}

func TestActionsOnATopicHappenOnceAndSpareItsSuccessor(t *testing.T) {
	t.Parallel()
	c, topic, group := plain(t), unique(t, "twice"), unique(t, "two  spaces")
	b, _ := browseFromAfar(t, c.Node(1))
	b.Open("/console/topics/create?partitions=1&name=" + topic)
	b.SendTwice()
	b.See(".notice.ok", "Created topic")
	c.AwaitInSync(topic)
	c.Write(topic, 0, "a", "b", "c")
	commitOffsets(t, c, group, topic, 3)

	b.Open("/console/group/reset?to=shift&shift=-1&name=" + group)
	b.Reloading("#apply")
	b.Fill("[name=confirm]", b.Text("#apply code"))
	b.SendTwice()
	b.See("#done", "Reset 1 partition")
	require.Equal(t, []int64{2}, committedOffsets(t, c, group))

	// These forms are opened for the first topic, and sent when its name means another.
	var early []string
	for _, path := range []string{
		"topic/delete?name=", "topic/alter?value.retention.ms=1000&name=", "produce?topic=", "topic/trim?before=end&name=",
	} {
		early = append(early, eval[string](b, fmt.Sprintf(`fetch(%s).then(r => r.text()).then(html => {
			const form = new DOMParser().parseFromString(html, 'text/html').querySelector('[name=once]').form;
			const fields = new URLSearchParams(new FormData(form));
			fields.set('confirm', %s);
			return JSON.stringify([form.getAttribute('action'), String(fields)]);
		})`, quoted("/console/"+path+topic), quoted(topic))))
	}

	b.Open("/console/topic/delete?name=" + topic)
	b.Fill("[name=confirm]", topic)
	b.SendTwice()
	b.See("main", "Deleted topic "+topic, "This cannot be undone")
	c.CreateTopic(topic, 1, 3)
	c.Write(topic, 0, "new")
	require.NotEmpty(t, describedTopic(c, topic))
	b.Go("location.reload()")
	b.See(".notice.ok", "Deleted topic")
	for _, form := range early {
		require.Contains(t, eval[string](
			b,
			`(([url, fields]) => fetch(url, {method: 'POST', body: new URLSearchParams(fields)}).then(r => r.text()))(`+form+`)`,
		),
			"was deleted and created again", form)
	}
	require.Equal(t, "new\n", cli(t, c, "consume", topic, "--exit-at-end"))
}

func TestASearchFindsWhatThePageShows(t *testing.T) {
	t.Parallel()
	c, topic := plain(t), unique(t, "shown")
	c.CreateTopic(topic, 1, 3)
	c.Write(topic, 0, `{"order": "ORD-7", "name": "M\u00fcller", "note": "two  spaces"}`, "می\u200cخواهم\nnext",
		"\x00\x00\x00\x00\x07\xff")
	b, _ := browseFromAfar(t, c.Node(1))
	b.Open("/console/records?topic=" + topic)
	b.Reloading("#rows", `{"order":"ORD-7","name":"Müller","note":"two  spaces"}`, "می\u200cخواهم")
	require.NotContains(t, b.Text("#rows"), "schema")
	b.Shoot("records-shown")
	for shown := range strings.SplitSeq(b.Text("#rows summary bdi"), "\n") {
		b.Fill("[name=q]", shown)
		b.Follow(".browse button")
		verdict := "Incomplete" // a text may hide in the record whose schema is unknown
		if strings.HasPrefix(shown, "00 00") {
			verdict = "Done"
		}
		b.See("#scan", verdict, "1 found")
		require.Equal(t, shown, b.Text("#rows summary bdi"))
	}
	require.Equal(t, 1, strings.Count(runShownCommand(t, b), "\n"))
}

func TestPagesSayWhenTheyAreOutOfDate(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	command := func(args ...string) {
		_, stderr, code := s.CLI("", args...)
		require.Zero(t, code, stderr)
	}
	command("topic", "create", "orders")
	b, link := browseFromAfar(t, s)
	// A page refreshes when it comes into view, which spares the test its interval.
	refreshedUntil := func(selector string, texts ...string) {
		b.Await(`document.dispatchEvent(new Event('visibilitychange')) && ` + shows(selector, texts))
	}

	b.Open("/console/groups")
	command("group", "reset-offsets", "billing", "--topic", "orders", "--to", "earliest", "--execute")
	refreshedUntil("#groups", "billing")
	require.False(t, b.holds(shows("#as-of", nil)))
	b.Await(`(e => (e.focus(), document.activeElement === e))(document.querySelector('#groups td a'))`)
	command("group", "reset-offsets", "audit", "--topic", "orders", "--to", "earliest", "--execute")
	refreshedUntil("#groups", "audit")
	require.Equal(t, "billing", b.Text(":focus"), "the focus follows its link")

	b.Open("/console/topic?name=orders")
	command("topic", "delete", "orders")
	refreshedUntil("h1", "Not found")

	b.Open("/console/events")
	b.See("#as-of", "does not refresh itself")
	link.Set(func(*http.Request) kit.Fault { return kit.Fault{Drop: true} })
	refreshedUntil("#stale", "has not answered since")
	link.Set(nil)

	b.Open("/")
	refreshedUntil("#health", "Healthy.")
	s.Freeze()
	b.See("#stale", "has not answered since")
	require.NotContains(t, b.Text("main"), "Healthy")
	b.Shoot("cluster-silent")
	s.Signal(syscall.SIGCONT)
	refreshedUntil("#health", "Healthy.")
	b.Await(`document.getElementById('stale').hidden`)
}
