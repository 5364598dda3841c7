package topics

import (
	"cmp"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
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

// topicLabels has the forms' words for the flags that errors name.
var topicLabels = strings.NewReplacer(
	"--older-than", "Older than",
	"`--before end`", "“All of them”",
	"give --before an offset", "choose “Before an offset”",
	"--partitions", "the field Partitions",
	"--replication-factor", "the field Replicas",
	"--delete-config ", "",
	"add --force", "run the command below with --force",
)

// run calls act if the request is a POST for topic t. If data would be lost, the user must have typed its name.
func (a *actionForm) run(r *http.Request, t kadm.TopicDetail, act func() error) {
	if r.Method != http.MethodPost {
		return
	}
	a.Err = page.CheckTopicID(r.PostFormValue(page.TopicIDField), t)
	switch {
	case a.Err != nil:
	case len(a.Losses) > 0 && r.PostFormValue(confirmField) != a.Name:
		a.Err = usage.Errorf("nothing was changed; type the topic's name to confirm")
	default:
		a.Err = page.WithLabels(act(), topicLabels)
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

// parseNewConfigs returns the KEY=VALUE pairs of the form for a new topic. It refuses two values for one key.
func parseNewConfigs(form url.Values) (settings []string, _ error) {
	values, labels := map[string]string{}, map[string]string{}
	for _, c := range configDropdowns {
		if value := form.Get(c.Key); value != "" {
			settings = append(settings, c.Key+"="+value)
			values[c.Key], labels[c.Key] = value, c.Title
		}
	}
	for line := range strings.Lines(form.Get("configs")) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, usage.Errorf("the line %s under Other configs is not KEY=VALUE", output.SafeName(line))
		}
		value, err := parseConfigValue(key, value)
		switch earlier, set := values[key]; {
		case err != nil:
			return nil, err
		case !set:
			settings = append(settings, key+"="+value)
			values[key] = value
		case earlier != value:
			return nil, usage.Errorf("%s under Other configs contradicts %s; keep only one of them",
				output.SafeName(line), cmp.Or(labels[key], "an earlier line"))
		}
	}
	return settings, nil
}

// serveCreate shows the form of a new topic with the command for its fields, and creates the topic on POST.
func serveCreate(w http.ResponseWriter, r *http.Request) {
	form, formErr := formOf(r)
	partitions, partitionsErr := parseCount("Partitions", form.Get("partitions"), 1, math.MaxInt32)
	replicas, replicasErr := parseCount("Replicas", form.Get("replicas"), 1, math.MaxInt16)
	settings, settingsErr := parseNewConfigs(form)
	var flags []string
	if partitions > 0 {
		flags = append(flags, "--partitions", strconv.FormatInt(partitions, 10))
	}
	if replicas > 0 {
		flags = append(flags, "--replication-factor", strconv.FormatInt(replicas, 10))
	}
	name := strings.TrimSpace(form.Get("name"))
	a := actionForm{
		heading: heading{Name: name, ReadOnly: visit.FromRequest(r).ReadOnly},
		Err:     cmp.Or(formErr, partitionsErr, replicasErr, settingsErr),
		Command: topicCommand(r, "create", cmp.Or(name, "NAME"), append(flags, repeatFlag("--config", settings)...)...),
	}
	var gap string
	if a.Err == nil && r.Method == http.MethodPost {
		created, err := topic.Create(r.Context(), actionClient(r), name, int32(partitions), int16(replicas), settings)
		gap = topic.BackupWarning(created, visit.FromRequest(r).Command)
		a.Err, a.Done = page.WithLabels(err, topicLabels), err == nil
	}
	render(w, r, "create.html", "Create a topic", a.Err, struct {
		actionForm
		Form      url.Values
		Choices   []configDropdown
		BackupGap string
	}{a, form, configDropdowns, gap})
}

// serveDelete asks for a topic's name, and deletes the topic on POST.
func serveDelete(w http.ResponseWriter, r *http.Request, h heading, t kadm.TopicDetail) {
	a := actionForm{
		heading: h, Command: topicCommand(r, "delete", h.Name),
		Losses: []string{
			"All records of the topic are deleted, on the disks and in the store. So are the groups' offsets in it.",
		},
	}
	if loss := topic.InternalTopicWarning(h.Name); loss != "" {
		a.Losses = append(a.Losses, "Without this topic, "+loss+".")
	}
	a.run(r, t, func() error {
		deleted, err := topic.Delete(r.Context(), actionClient(r), h.Name, topic.DeleteOptions{ID: t.ID})
		a.showUndo(r, deleted.Undo)
		return err
	})
	if !a.Done {
		a.Losses = append(a.Losses, topic.DeletionWarnings(r.Context(), actionClient(r), h.Name)...)
		undo, err := topic.PreviewDelete(r.Context(), actionClient(r), h.Name)
		a.showUndo(r, undo)
		a.Err = cmp.Or(a.Err, err)
	}
	render(w, r, "delete.html", "Delete "+h.Name, a.Err, a)
}
