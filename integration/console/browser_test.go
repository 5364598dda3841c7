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
	waitTimeout               = kit.ClusterTimeout
	wide, narrow, screenDepth = 1280, 390, 800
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
		allocator, release := chromedp.NewExecAllocator(context.Background(), append(chromedp.DefaultExecAllocatorOptions[:],
			chromedp.ExecPath(path), chromedp.StartTimeout(2*waitTimeout), chromedp.DisableGPU,
			chromedp.Env("HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_CACHE_HOME="+home),
			chromedp.Flag("disable-features", needless), chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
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
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: watcher})
	require.NoError(t, err)
	return b
}

func (b *tab) watch(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		b.faults = append(b.faults, "script error: "+quoted(e.ExceptionDetails))
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" {
			b.faults = append(b.faults, "console.error: "+quoted(e.Args))
		}
	case *page.EventJavascriptDialogOpening:
		b.faults = append(b.faults, "dialog: "+e.Message)
		go func() { _, _ = chromedp.Call(b.ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{}) }()
	}
}

func (b *tab) takeFaults() (faults []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	faults, b.faults = b.faults, nil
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
func (b *tab) until(what string, done func() bool) {
	b.t.Helper()
	reached := false
	defer func() {
		if !reached {
			text, _ := try(b, chromedp.Evaluate[string](`location.href + '\n' + document.body.innerText`))
			b.t.Logf("the page: %.6000s", text)
		}
	}()
	kit.Eventually(b.t, waitTimeout, what, done)
	reached = true
}

// holds is false also while one page replaces another.
func (b *tab) holds(condition string) bool {
	ok, err := try(b, chromedp.Evaluate[bool]("Boolean("+condition+")"))
	return ok && err == nil
}

// Await waits until a JavaScript condition holds.
func (b *tab) Await(condition string) {
	b.t.Helper()
	b.until(condition, func() bool { return b.holds(condition) })
}

// Open loads a path, and returns the HTTP status.
func (b *tab) Open(path string) int {
	b.t.Helper()
	b.Navigating(func() { run(b, chromedp.Navigate(b.base+path)) })
	return b.Status()
}

// Status returns the HTTP status of the present page.
func (b *tab) Status() int {
	b.t.Helper()
	return eval[int](b, `performance.getEntriesByType('navigation')[0].responseStatus`)
}

// Navigating waits for the page that act leads to.
func (b *tab) Navigating(act func()) {
	b.t.Helper()
	eval[bool](b, `document.left = true`)
	act()
	b.Await(`!document.left && document.readyState === 'complete'`)
}

// LogIn logs in to the secured cluster.
func (b *tab) LogIn(user string) {
	b.t.Helper()
	b.Open("/")
	b.Fill("[name=user]", user)
	b.Fill("[name=password]", password)
	b.Follow("main form button")
	b.See(".visitor", user)
}

// element is the JavaScript for the first visible match that holds the texts.
func element(selector string, texts []string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%s)].find(e => e.checkVisibility() && (%s ?? []).every(t => e.textContent.includes(t)))`, quoted(selector), quoted(texts))
}

// Click waits for an enabled element that holds the texts, and clicks it. A mouse event could
// miss, because live parts move the page.
func (b *tab) Click(selector string, texts ...string) {
	b.t.Helper()
	b.Await(`(e => e && !e.disabled && (e.focus(), e.dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true})), true))(` + element(selector, texts) + `)`)
}

// Follow clicks a link or a form's button, and waits for the next page.
func (b *tab) Follow(selector string, texts ...string) {
	b.t.Helper()
	b.Navigating(func() { b.Click(selector, texts...) })
}

// Fill focuses a field, and replaces its value.
func (b *tab) Fill(selector, value string) {
	b.t.Helper()
	b.Await(element(selector, nil))
	eval[bool](b, fmt.Sprintf(`(e => { e.focus(); e.value = %s; ['input', 'change'].forEach(type => e.dispatchEvent(new Event(type, {bubbles: true}))); return true })(%s)`,
		quoted(value), element(selector, nil)))
}

// Press types text, or keys of the package kb.
func (b *tab) Press(keys ...string) {
	b.t.Helper()
	run(b, chromedp.KeyEvent(strings.Join(keys, "")))
}

func textOf(selector string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%s)].map(e => e.innerText ?? e.textContent).join('\n')`, quoted(selector))
}

func shows(selector string, texts []string) string {
	return fmt.Sprintf(`%s && (%s ?? []).every(t => %s.includes(t))`, element(selector, nil), quoted(texts), textOf(selector))
}

// See waits until a match is visible, and the matches together hold all texts.
func (b *tab) See(selector string, texts ...string) {
	b.t.Helper()
	b.until(fmt.Sprintf("%s shows %q", selector, texts), func() bool { return b.holds(shows(selector, texts)) })
}

// Reloading is See for a part that is not live.
func (b *tab) Reloading(selector string, texts ...string) {
	b.t.Helper()
	b.until(fmt.Sprintf("%s shows %q", selector, texts), func() bool {
		if b.holds(shows(selector, texts)) {
			return true
		}
		b.Open(b.Location())
		return false
	})
}

// Text returns the text of all matches, a line for each.
func (b *tab) Text(selector string) string {
	b.t.Helper()
	return eval[string](b, textOf(selector))
}

func (b *tab) Count(selector string) int {
	b.t.Helper()
	return eval[int](b, `document.querySelectorAll(`+quoted(selector)+`).length`)
}

// Attr returns an attribute of the first match.
func (b *tab) Attr(selector, name string) string {
	b.t.Helper()
	return eval[string](b, fmt.Sprintf(`document.querySelector(%s).getAttribute(%s) ?? ''`, quoted(selector), quoted(name)))
}

// Location returns the path and query of the present page.
func (b *tab) Location() string {
	b.t.Helper()
	return eval[string](b, `location.pathname + location.search`)
}

// Shoot writes four pictures of the page, if CONSOLE_SCREENSHOTS names a directory.
func (b *tab) Shoot(name string) {
	b.t.Helper()
	dir := os.Getenv("CONSOLE_SCREENSHOTS")
	if dir == "" {
		return
	}
	require.NoError(b.t, os.MkdirAll(dir, 0o755))
	for _, size := range []string{"narrow", "wide"} {
		run(b, chromedp.EmulateViewport(map[string]int64{"narrow": narrow, "wide": wide}[size], screenDepth))
		if b.holds(`document.documentElement.scrollWidth > innerWidth`) {
			b.t.Logf("%s overflows the %s screen", name, size)
		}
		for _, scheme := range []string{"dark", "light"} {
			_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
			require.NoError(b.t, err)
			require.NoError(b.t, os.WriteFile(filepath.Join(dir, name+"-"+size+"-"+scheme+".png"), run(b, chromedp.FullScreenshot(100)), 0o644))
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
