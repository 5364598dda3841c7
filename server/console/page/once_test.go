package page

import (
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/usage"
)

// counter is a console with one action, which takes a second and counts its runs.
type counter struct {
	http.Handler
	runs int
}

func newCounter() *counter {
	c := &counter{}
	views := NewViews(fstest.MapFS{"t.html": {Data: []byte("run {{.}}.")}}, nil)
	c.Handler = ActOnce(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Second)
		c.runs++
		views.Render(w, r, "t.html", View{Status: http.StatusTeapot, Data: c.runs})
	}))
	return c
}

func (c *counter) serve(user string, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, WithVisitor(r, Visitor{User: user}))
	return w
}

// post returns where a form leads.
func (c *counter) post(user, token, value string) string {
	body := url.Values{tokenField: {token}, "value": {value}}.Encode()
	r := httptest.NewRequest(http.MethodPost, "/act", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return c.serve(user, r).Header().Get("Location")
}

func (c *counter) get(user, link string) *httptest.ResponseRecorder {
	return c.serve(user, httptest.NewRequest(http.MethodGet, link, nil))
}

func TestAFormActsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter()
		token, first := newToken(), make(chan string)
		go func() { first <- c.post("ann", token, "a") }()
		synctest.Wait()
		second := c.get("ann", c.post("ann", token, "a"))
		require.Equal(t, http.StatusTeapot, second.Code)
		require.Contains(t, second.Body.String(), "run 1.", "the second click waits for the first")
		require.Contains(t, second.Body.String(), `id="again"`)

		link := <-first
		for range 2 {
			require.Contains(t, c.get("ann", link).Body.String(), "run 1.")
		}
		require.NotContains(t, c.get("ann", link).Body.String(), `id="again"`)
		require.Equal(t, http.StatusNotFound, c.get("bob", link).Code)
		require.Equal(t, 1, c.runs)

		c.post("ann", token, "edited")
		c.post("ann", newToken(), "a")
		c.post("bob", token, "a")
		require.Equal(t, 4, c.runs)
	})
}

func TestAFormThatMayHaveBeenSentIsOfferedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		beforeStart := newToken()
		c := newCounter()
		refused := func(token string) string {
			runs := c.runs
			page := c.get("", c.post("", token, "<typed>"))
			require.Equal(t, http.StatusConflict, page.Code, token)
			require.Contains(t, page.Body.String(), `name="value" value="&lt;typed&gt;"`)
			require.Equal(t, runs, c.runs)
			return regexp.MustCompile(`name="once" value="(.*?)"`).FindStringSubmatch(page.Body.String())[1]
		}
		for _, token := range []string{"", beforeStart, "OTHER.1", tokenPrefix + "999999999"} {
			refused(token)
		}
		forgotten := newToken()
		link := c.post("", forgotten, "<typed>")
		for range outcomesMax {
			c.post("", newToken(), "")
		}
		require.Equal(t, http.StatusNotFound, c.get("", link).Code)
		require.Equal(t, http.StatusTeapot, c.get("", c.post("", refused(forgotten), "<typed>")).Code)
	})
}

func TestTheLedgerBoundsItsBytes(t *testing.T) {
	l, large := newLedger(), template.HTML(strings.Repeat("x", outcomeBytesMax+1))
	for i := range 2 {
		o, _ := l.begin(fmt.Sprint(i), "", newToken(), time.Time{})
		o.main = large
		l.finish(o)
	}
	require.Nil(t, l.find("0", ""))
	require.NotNil(t, l.find("1", ""))
}

func TestNumbersAreReadAsTheyArePrinted(t *testing.T) {
	for text, want := range map[string]int64{"44,666": 44666, " 7 ": 7, "-1,000": -1000, "1,000,000": 1e6} {
		n, err := ParseNumber("Offset", text, -1000, 1e6)
		require.NoError(t, err)
		require.Equal(t, want, n)
	}
	for _, text := range []string{"", "1,5", "0,100", "1,0000", "-1,001", "1000001", "x"} {
		_, err := ParseNumber("Offset", text, -1000, 1e6)
		require.ErrorContains(t, err, "want a number from -1,000 to 1,000,000", text)
	}
}

func TestErrorsNameLabelsOutsideCommands(t *testing.T) {
	err := WithLabels(usage.Errorf("--to x; see `strandline a --to y`, or --to"), strings.NewReplacer("--to", "Offset"))
	require.Equal(t, errorBox{Title: "Not valid", Text: "Offset x; see `strandline a --to y`, or Offset"},
		newErrorBox(errors.Join(err)))
}

func TestAFormIsForOneTopicID(t *testing.T) {
	old, reborn := kadm.TopicDetail{ID: kadm.TopicID{1}}, kadm.TopicDetail{ID: kadm.TopicID{2}}
	require.NoError(t, CheckTopicID(TopicID(old), old))
	require.Error(t, CheckTopicID(TopicID(old), reborn))
	require.Error(t, CheckTopicID("", reborn))
}
