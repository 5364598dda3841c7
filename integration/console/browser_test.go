package console_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// markup becomes an element or an attribute, in whichever place a page fails to escape it.
const markup = `"' data-injected=1 ></textarea></title><img data-injected src=x onerror=alert(1)>&amp;`

// watcher runs in every document before the page's own scripts.
const watcher = `
addEventListener('securitypolicyviolation', e => console.error('the policy refused ' + e.violatedDirective + ' ' + e.blockedURI));
new MutationObserver(() => {
  const injected = document.querySelector('[data-injected]');
  if (injected) console.error('a text became markup: ' + injected.outerHTML);
}).observe(document, {childList: true, subtree: true, attributes: true});`

const (
	waitTimeout                       = kit.ClusterTimeout
	wide, medium, narrow, screenDepth = 1280, 768, 390, 800
)

// needless are features that start further processes for each window, which doubles its cost.
const needless = "Translate,WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,InitialWebUI,WebUIReloadButton," +
	"PreloadTopChromeWebUI,SpareRendererForSitePerProcess,RenderDocument,BackForwardCache"

var chromium struct {
	sync.Once
	ctx context.Context
	err error
}

// browser returns the one Chromium of all tests. It can reach only loopback.
func browser(t testing.TB) context.Context {
	path := kit.Tool(t, "chromium")
	chromium.Do(func() {
		lasting := kit.Lasting(t)
		home := lasting.TempDir()
		allocator, release := chromedp.NewExecAllocator(context.Background(),
			append(chromedp.DefaultExecAllocatorOptions[:],
				chromedp.ExecPath(path), chromedp.StartTimeout(2*waitTimeout), chromedp.DisableGPU,
				chromedp.Env("HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_CACHE_HOME="+home),
				chromedp.Flag("disable-features", needless), chromedp.Flag("disable-component-update", true),
				chromedp.Flag("no-proxy-server", true),
				chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"))...)
		lasting.Cleanup(release)
		ctx, stop := chromedp.NewContext(allocator)
		lasting.Cleanup(stop)
		lasting.Cleanup(func() { // a killed Chromium leaves a temporary folder behind
			ctx, cancel := context.WithTimeout(ctx, waitTimeout)
			defer cancel()
			_ = chromedp.Cancel(ctx)
		})
		chromium.ctx, chromium.err = ctx, chromedp.Do(ctx)
	})
	require.NoError(t, chromium.err)
	return chromium.ctx
}

// tab is a browser window with cookies of its own. Its methods take CSS selectors.
type tab struct {
	t    testing.TB
	ctx  context.Context
	base string

	mu     sync.Mutex
	faults []string
}

// browse opens a tab for a node's console.
func browse(t testing.TB, node *kit.Server) *tab {
	t.Helper()
	b := &tab{t: t, base: node.Admin}
	ctx, closeTab := chromedp.NewContext(browser(t), chromedp.WithNewBrowserContext(), chromedp.WithListener(b.watch))
	b.ctx = ctx
	t.Cleanup(func() {
		closeTab()
		for _, fault := range b.takeFaults() {
			t.Error(fault)
		}
	})
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(wide, screenDepth)))
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument,
		page.AddScriptToEvaluateOnNewDocumentParams{Source: watcher})
	require.NoError(t, err)
	return b
}

func (ta *tab) watch(event any) {
	ta.mu.Lock()
	defer ta.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		ta.faults = append(ta.faults, "script error: "+quoted(e.ExceptionDetails))
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" {
			ta.faults = append(ta.faults, "console.error: "+quoted(e.Args))
		}
	case *page.EventJavascriptDialogOpening:
		ta.faults = append(ta.faults, "dialog: "+e.Message)
		go func() { _, _ = chromedp.Call(ta.ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{}) }()
	}
}

func (ta *tab) takeFaults() (faults []string) {
	ta.mu.Lock()
	defer ta.mu.Unlock()
	faults, ta.faults = ta.faults, nil
	return faults
}

// quoted returns a value as JavaScript.
func quoted(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func try[T any](b *tab, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, waitTimeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func run[T any](b *tab, action chromedp.Action[T]) T {
	b.t.Helper()
	result, err := try(b, action)
	require.NoError(b.t, err)
	return result
}

// eval returns the value of a JavaScript expression.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	return run(b, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// until polls, and shows the page if it waits in vain.
func (ta *tab) until(what string, done func() bool) {
	ta.t.Helper()
	reached := false
	defer func() {
		if !reached {
			text, _ := try(ta, chromedp.Evaluate[string](`location.href + '\n' + document.body.innerText`))
			ta.t.Logf("the page: %.6000s", text)
		}
	}()
	kit.Eventually(ta.t, waitTimeout, what, done)
	reached = true
}

// holds is false also while one page replaces another.
func (ta *tab) holds(condition string) bool {
	ok, err := try(ta, chromedp.Evaluate[bool]("Boolean("+condition+")"))
	return ok && err == nil
}

// Await waits until a JavaScript condition holds.
func (ta *tab) Await(condition string) {
	ta.t.Helper()
	ta.until(condition, func() bool { return ta.holds(condition) })
}

// Open loads a path, and returns the HTTP status.
func (ta *tab) Open(path string) int {
	ta.t.Helper()
	ta.Navigating(func() { run(ta, chromedp.Navigate(ta.base+path)) })
	return ta.Status()
}

// Status returns the HTTP status of the present page.
func (ta *tab) Status() int {
	ta.t.Helper()
	return eval[int](ta, `performance.getEntriesByType('navigation')[0].responseStatus`)
}

// Navigating waits for the page that act leads to.
func (ta *tab) Navigating(act func()) {
	ta.t.Helper()
	eval[bool](ta, `document.left = true`)
	act()
	ta.Await(`!document.left && document.readyState === 'complete'`)
}

// LogIn logs in to the secured cluster.
func (ta *tab) LogIn(user string) {
	ta.t.Helper()
	ta.Open("/")
	ta.Fill("[name=user]", user)
	ta.Fill("[name=password]", password)
	ta.Follow("main form button")
	ta.See(".visitor", user)
}

// element is the JavaScript for the first visible match that holds the texts.
func element(selector string, texts []string) string {
	return fmt.Sprintf(
		`[...document.querySelectorAll(%s)].find(e => e.checkVisibility() && (%s ?? []).every(t => e.textContent.includes(t)))`,
		quoted(selector),
		quoted(texts),
	)
}

// Click waits for an enabled element that holds the texts, and clicks it. A mouse event could
// miss, because live parts move the page.
func (ta *tab) Click(selector string, texts ...string) {
	ta.t.Helper()
	ta.Await(
		`(e => e && !e.disabled && (e.focus(), e.dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true})), true))(` +
			element(
				selector,
				texts,
			) + `)`,
	)
}

// Follow clicks a link or a form's button, and waits for the next page.
func (ta *tab) Follow(selector string, texts ...string) {
	ta.t.Helper()
	ta.Navigating(func() { ta.Click(selector, texts...) })
}

// Fill focuses a field, and replaces its value.
func (ta *tab) Fill(selector, value string) {
	ta.t.Helper()
	ta.Await(element(selector, nil))
	eval[bool](ta,
		fmt.Sprintf(
			`(e => { e.focus(); e.value = %s; ['input', 'change'].forEach(type => e.dispatchEvent(new Event(type, {bubbles: true}))); return true })(%s)`,
			quoted(value),
			element(selector, nil),
		))
}

// Press types text, or keys of the package kb.
func (ta *tab) Press(keys ...string) {
	ta.t.Helper()
	run(ta, chromedp.KeyEvent(strings.Join(keys, "")))
}

func textOf(selector string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%s)].map(e => e.innerText ?? e.textContent).join('\n')`,
		quoted(selector))
}

func shows(selector string, texts []string) string {
	return fmt.Sprintf(`%s && (%s ?? []).every(t => %s.includes(t))`,
		element(selector, nil), quoted(texts), textOf(selector))
}

// See waits until a match is visible, and the matches together hold all texts.
func (ta *tab) See(selector string, texts ...string) {
	ta.t.Helper()
	ta.until(fmt.Sprintf("%s shows %q", selector, texts), func() bool { return ta.holds(shows(selector, texts)) })
}

// Reloading is See for a part that is not live.
func (ta *tab) Reloading(selector string, texts ...string) {
	ta.t.Helper()
	ta.until(fmt.Sprintf("%s shows %q", selector, texts), func() bool {
		if ta.holds(shows(selector, texts)) {
			return true
		}
		ta.Open(ta.Location())
		return false
	})
}

// Text returns the text of all matches, a line for each.
func (ta *tab) Text(selector string) string {
	ta.t.Helper()
	return eval[string](ta, textOf(selector))
}

func (ta *tab) Count(selector string) int {
	ta.t.Helper()
	return eval[int](ta, `document.querySelectorAll(`+quoted(selector)+`).length`)
}

// Attr returns an attribute of the first match.
func (ta *tab) Attr(selector, name string) string {
	ta.t.Helper()
	return eval[string](ta,
		fmt.Sprintf(`document.querySelector(%s).getAttribute(%s) ?? ''`, quoted(selector), quoted(name)))
}

// Location returns the path and query of the present page.
func (ta *tab) Location() string {
	ta.t.Helper()
	return eval[string](ta, `location.pathname + location.search`)
}

// Shoot writes six pictures of the page, if CONSOLE_SCREENSHOTS names a directory.
func (ta *tab) Shoot(name string) {
	ta.t.Helper()
	dir := os.Getenv("CONSOLE_SCREENSHOTS")
	if dir == "" {
		return
	}
	require.NoError(ta.t, os.MkdirAll(dir, 0o755))
	for _, width := range []int64{narrow, medium, wide} {
		run(ta, chromedp.EmulateViewport(width, screenDepth))
		if ta.holds(`document.documentElement.scrollWidth > innerWidth`) {
			ta.t.Logf("%s overflows a screen of %d px", name, width)
		}
		for _, scheme := range []string{"dark", "light"} {
			_, err := chromedp.Call(ta.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
				Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
			})
			require.NoError(ta.t, err)
			require.NoError(
				ta.t,
				os.WriteFile(
					filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, width, scheme)),
					run(ta, chromedp.FullScreenshot(100)),
					0o644,
				),
			)
		}
	}
}

// TestTheBrowserNoticesFaults plants each fault that must fail a test.
func TestTheBrowserNoticesFaults(t *testing.T) {
	t.Parallel()
	b := browse(t, &kit.Server{})
	b.Open(`data:text/html,<meta http-equiv="Content-Security-Policy" content="style-src 'none'"><body>`)
	var faults []string
	for script, want := range map[string]string{
		`document.body.setAttribute('style', 'color: red')`: "the policy refused style-src",
		`document.body.innerHTML = '<b data-injected></b>'`: "a text became markup",
		`setTimeout(() => missing())`:                       "script error",
		`setTimeout(() => alert('planted'))`:                "dialog: planted",
	} {
		eval[bool](b, script+`, true`)
		b.until(want, func() bool {
			faults = append(faults, b.takeFaults()...)
			return slices.ContainsFunc(faults, func(fault string) bool { return strings.Contains(fault, want) })
		})
	}
	b.Open("about:blank")
	b.takeFaults()
}
