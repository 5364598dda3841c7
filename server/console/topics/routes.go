package topics

import (
	"embed"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/topic"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html *.js
var files embed.FS

var views = page.NewViews(files, template.FuncMap{"held": output.OpenTransactionText, "date": dateElement})

// dateElement shows the day of Unix milliseconds in UTC, and the whole time on hovering.
func dateElement(ms output.OptionalInt) template.HTML {
	if !ms.OK {
		return "-"
	}
	const layout = `<time datetime="2006-01-02T15:04:05.000Z" title="2006-01-02 15:04:05 UTC">2006-01-02</time>`
	return template.HTML(time.UnixMilli(ms.N).UTC().Format(layout))
}

// Routes adds the pages and actions of topics.
func Routes(mux *http.ServeMux) {
	views.Mount(mux)
	mux.HandleFunc("GET /console/topics", serveList)
	mux.HandleFunc("GET /console/topic", withTopicName(servePartitions))
	mux.HandleFunc("GET /console/topic/configs", withTopic(serveConfigs))
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		mux.HandleFunc(method+" /console/topics/create", serveCreate)
		mux.HandleFunc(method+" /console/topic/alter", withTopic(serveAlter))
		mux.HandleFunc(method+" /console/topic/delete", withTopic(serveDelete))
		mux.HandleFunc(method+" /console/topic/trim", withTopic(serveTrim))
	}
}

// heading holds the data for the header that all pages of a topic share.
type heading struct {
	Name, Tab string
	ID        string // set by withTopic
	ReadOnly  bool   // the console is read-only
	Traits    report.TopicTraits
}

// withTopicName passes the topic in the URL to serve. Without a topic it redirects to the list.
func withTopicName(serve func(http.ResponseWriter, *http.Request, heading)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("name")
		if name == "" {
			http.Redirect(w, r, page.Topics.Path, http.StatusSeeOther)
			return
		}
		// Without traits, the page offers every action, and the broker refuses those that it must.
		traits, _ := topic.FetchTraits(r.Context(), visit.Client(r), name)
		serve(w, r, heading{Name: name, ReadOnly: visit.FromRequest(r).ReadOnly, Traits: traits[name]})
	}
}

// withTopic also passes the topic's metadata, and answers by itself if there is none.
func withTopic(serve func(http.ResponseWriter, *http.Request, heading, kadm.TopicDetail)) http.HandlerFunc {
	return withTopicName(func(w http.ResponseWriter, r *http.Request, h heading) {
		t, err := visit.Client(r).FindTopic(r.Context(), h.Name)
		if err != nil {
			page.RenderError(w, r, page.Topics, err)
			return
		}
		h.ID = page.TopicID(t)
		serve(w, r, h, t)
	})
}

// render writes the page from the given template file, with the HTTP status that corresponds to err.
func render(w http.ResponseWriter, r *http.Request, file, title string, err error, data any) {
	views.Render(w, r, file, page.View{Title: title, Section: page.Topics, Status: page.HTTPStatusOf(err), Data: data})
}

// topicCommand returns the command line of `topic VERB NAME FLAGS`.
func topicCommand(r *http.Request, verb, name string, flags ...string) string {
	var rest strings.Builder
	for _, word := range flags {
		rest.WriteString(" " + output.ShellQuote(word))
	}
	if strings.HasPrefix(name, "-") { // it would be read as a flag
		return visit.FromRequest(r).Command("topic "+verb+rest.String()) + " -- " + output.ShellQuote(name)
	}
	return visit.FromRequest(r).Command("topic " + verb + " " + output.ShellQuote(name) + rest.String())
}

// repeatFlag returns command-line arguments that pass flag once for each value.
func repeatFlag(flag string, values []string) (words []string) {
	for _, value := range values {
		words = append(words, flag, value)
	}
	return words
}
