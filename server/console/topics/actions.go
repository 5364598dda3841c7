package topics

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"strandline/admin/client"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

const (
	// confirmField holds the topic's name as the user typed it.
	confirmField = "confirm"
	// actionTimeout equals the command line's default timeout. Creating many partitions can exceed the usual page
	// timeout.
	actionTimeout = 30 * time.Second
)

// actionForm is the state of a form that changes a topic, before and after it is submitted.
type actionForm struct {
	heading
	Command string
	Losses  []string // the data that the action would discard
	Undo    string   // a sentence on whether and how a deletion can be undone
	Done    bool
	Err     error
}

// run calls act if the request is a POST. If data would be lost, the user must have typed the topic's name.
func (a *actionForm) run(r *http.Request, act func() error) {
	switch {
	case r.Method != http.MethodPost:
	case len(a.Losses) > 0 && r.PostFormValue(confirmField) != a.Name:
		a.Err = usage.Errorf("nothing was changed; type the topic's name to confirm")
	default:
		a.Err = act()
		a.Done = a.Err == nil
	}
}

func (a *actionForm) showUndo(r *http.Request, undo topic.Undo) {
	text := undo.Text(visit.FromRequest(r).Command)
	a.Undo = strings.ToUpper(text[:1]) + text[1:] + "."
}

func actionClient(r *http.Request) *client.Flags {
	c := visit.Client(r)
	c.Timeout = actionTimeout
	return c
}

func formOf(r *http.Request) (url.Values, error) {
	if err := r.ParseForm(); err != nil {
		return url.Values{}, usage.Errorf("reading the form: %w", err)
	}
	return r.Form, nil
}

// configDropdown is a select box in the form for a new topic. Options are pairs of value and label.
type configDropdown struct {
	Key, Title string
	Options    [][2]string
}

var configDropdowns = []configDropdown{
	{
		"cleanup.policy", "Cleanup", [][2]string{
			{"delete", "Delete old records"}, {"compact", "Keep the last record of each key"}, {"compact,delete", "Both"},
		},
	},
	{"retention.ms", "Retention", [][2]string{
		{"3600000", "1 hour"},
		{"86400000", "1 day"},
		{"604800000", "7 days"},
		{"2592000000", "30 days"},
		{"31536000000", "365 days"},
		{"-1", "Forever"},
	}},
	{"remote.storage.enable", "Storage", [][2]string{{"true", "Disks and store"}, {"false", "Disks only"}}},
}

// serveCreate shows the form of a new topic with the command for its fields, and creates the topic on POST.
func serveCreate(w http.ResponseWriter, r *http.Request) {
	form, formErr := formOf(r)
	partitions, partitionsErr := parseCount(form, "partitions", 32)
	replicas, replicasErr := parseCount(form, "replicas", 16)
	var settings, flags []string
	for _, c := range configDropdowns {
		if value := form.Get(c.Key); value != "" {
			settings = append(settings, c.Key+"="+value)
		}
	}
	for line := range strings.Lines(form.Get("configs")) {
		if key, value, ok := strings.Cut(line, "="); ok {
			settings = append(settings, strings.TrimSpace(key)+"="+strings.TrimSpace(value))
		} else if line = strings.TrimSpace(line); line != "" {
			settings = append(settings, line) // topic.Create reports a malformed line
		}
	}
	if partitions > 0 {
		flags = append(flags, "--partitions", strconv.FormatInt(partitions, 10))
	}
	if replicas > 0 {
		flags = append(flags, "--replication-factor", strconv.FormatInt(replicas, 10))
	}
	name := strings.TrimSpace(form.Get("name"))
	a := actionForm{
		heading: heading{Name: name, ReadOnly: visit.FromRequest(r).ReadOnly},
		Err:     cmp.Or(formErr, partitionsErr, replicasErr),
		Command: topicCommand(r, "create", cmp.Or(name, "NAME"), append(flags, repeatFlag("--config", settings)...)...),
	}
	var gap string
	if a.Err == nil {
		a.run(r, func() error {
			created, err := topic.Create(r.Context(), actionClient(r), name, int32(partitions), int16(replicas), settings)
			gap = topic.BackupWarning(created, visit.FromRequest(r).Command)
			return err
		})
	}
	render(w, r, "create.html", "Create a topic", a.Err, struct {
		actionForm
		Form      url.Values
		Choices   []configDropdown
		BackupGap string
	}{a, form, configDropdowns, gap})
}

// serveDelete asks for a topic's name, and deletes the topic on POST.
func serveDelete(w http.ResponseWriter, r *http.Request, h heading) {
	if _, err := visit.Client(r).FindTopic(r.Context(), h.Name); err != nil {
		page.RenderError(w, r, page.Topics, err)
		return
	}
	a := actionForm{
		heading: h, Command: topicCommand(r, "delete", h.Name),
		Losses: []string{
			"All records of the topic are deleted, on the disks and in the store. So are the groups' offsets in it.",
		},
	}
	if loss := topic.InternalTopicWarning(h.Name); loss != "" {
		a.Losses = append(a.Losses, "Without this topic, "+loss+".")
	}
	a.run(r, func() error {
		deleted, err := topic.Delete(r.Context(), actionClient(r), h.Name, topic.DeleteOptions{})
		a.showUndo(r, deleted.Undo)
		return err
	})
	if !a.Done {
		undo, err := topic.PreviewDelete(r.Context(), actionClient(r), h.Name)
		a.showUndo(r, undo)
		a.Err = cmp.Or(a.Err, err)
	}
	render(w, r, "delete.html", "Delete "+h.Name, a.Err, a)
}
