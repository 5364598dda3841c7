package groups

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

// placeholderOffsetsFileName is the placeholder file name for pasted offsets in the command line shown.
const placeholderOffsetsFileName = "OFFSETS.csv"

// resetTarget is one way to choose the new offsets. If Input is set, the user enters a value in the form field named
// Key.
type resetTarget struct{ Key, Title, Input, Example string }

var resetTargets = []resetTarget{
	{Key: "earliest", Title: "The start of the log"},
	{Key: "latest", Title: "The end of the log"},
	{Key: "time", Title: "A time, in UTC", Input: "datetime-local"},
	{Key: "age", Title: "Some time ago", Input: "text", Example: "90m, 36h or 7d"},
	{Key: "offset", Title: "An offset", Input: "text", Example: "4711"},
	{Key: "shift", Title: "Forward or back by a number of offsets", Input: "text", Example: "-100"},
	{Key: "current", Title: "The committed offset, or else the end of the log"},
	{Key: "file", Title: "Offsets from a file", Input: "textarea", Example: "TOPIC,PARTITION,OFFSET"},
}

// resetLabels has the form's words for the flags that errors name.
var resetLabels = strings.NewReplacer(
	"--from-file "+placeholderOffsetsFileName, "Offsets from a file",
	"--by-duration", "Some time ago",
	"--topic names topics", "name them under Topics",
	"--topic ", "Topics ",
	"--to ", "“An offset” ",
)

// parseResetForm converts the offset reset form to ResetOptions and to the equivalent `group reset-offsets` flags.
func parseResetForm(form url.Values) (reset group.ResetOptions, flags []string, err error) {
	to := form.Get("to")
	value := strings.TrimSpace(form.Get(to))
	if to == "file" {
		reset.FromFile, reset.File = placeholderOffsetsFileName, strings.NewReader(value)
		return reset, []string{"--from-file", placeholderOffsetsFileName}, nil
	}
	reset.Topics = strings.Fields(form.Get("topics"))
	for _, t := range reset.Topics {
		flags = append(flags, "--topic", t)
	}
	if reset.AllTopics = len(reset.Topics) == 0; reset.AllTopics {
		flags = append(flags, "--all-topics")
	}
	switch to {
	case "earliest", "latest":
		reset.To = to
	case "offset":
		var offset int64
		offset, err = page.ParseNumber("Offset", value, 0, math.MaxInt64)
		reset.To = strconv.FormatInt(offset, 10)
	case "time":
		var at time.Time
		at, err = page.ParseTime(value)
		reset.To = "@" + strconv.FormatInt(at.UnixMilli(), 10)
	case "age":
		reset.ByDuration = value
		if value == "" {
			err = usage.Errorf("give the time to go back, as in 90m, 36h or 7d")
		}
		return reset, append(flags, "--by-duration", value), err
	case "shift":
		reset.Shift, value = true, page.PlainNumber(value)
		if reset.ShiftBy, err = strconv.ParseInt(value, 10, 64); err != nil {
			err = usage.Errorf("give a whole number of offsets, negative to go back")
		}
		return reset, append(flags, "--shift-by", value), err
	case "current":
		reset.ToCurrent = true
		return reset, append(flags, "--to-current"), nil
	default:
		err = usage.Errorf("choose where the group is to go on")
	}
	return reset, append(flags, "--to", reset.To), err
}

type resetView struct {
	Name     string
	Form     url.Values
	Targets  []resetTarget
	ReadOnly bool
	Err      error

	group.ResetResult
	Moves         []offsetChange // not paginated, because loading a page would recompute the preview
	Back, Forward int64          // offsets that the group reads again, and that it skips
	Plan          string         // the previewed offsets, for the form that applies them
	Action        string
	Command       string
}

// offsetChange is one partition in a reset's preview. By is unknown if nothing was committed.
type offsetChange struct {
	group.ResetOffset
	By output.OptionalInt
}

// Changes reports whether the reset would change any offset. It does not if the Back button has returned to a preview
// that was applied.
func (v *resetView) Changes() bool {
	return slices.ContainsFunc(v.Moves, func(m offsetChange) bool { return !m.By.OK || m.By.N != 0 })
}

// newResetView parses the URL query of the offset reset page. The form sends the group name in the id field, escaped
// twice, because browsers rewrite line breaks in fields.
func newResetView(r *http.Request) *resetView {
	form := r.URL.Query()
	id, _ := url.QueryUnescape(form.Get("id"))
	return &resetView{
		Name:     cmp.Or(id, form.Get("name")),
		Form:     form,
		Targets:  resetTargets,
		ReadOnly: visit.FromRequest(r).ReadOnly,
		Action:   r.URL.RequestURI(),
	}
}

func (v *resetView) render(w http.ResponseWriter, r *http.Request, name string) {
	for _, o := range v.Offsets {
		m := offsetChange{o, output.OptionalInt{N: o.New - o.Old.N, OK: o.Old.OK}}
		v.Moves = append(v.Moves, m)
		if m.By.OK {
			v.Back, v.Forward = v.Back+max(-m.By.N, 0), v.Forward+max(m.By.N, 0)
		}
	}
	v.Err = page.WithLabels(v.Err, resetLabels)
	views.Render(w, r, name, page.View{
		Title:   "Reset " + output.SafeName(v.Name),
		Section: page.Groups,
		Status:  page.HTTPStatusOf(v.Err),
		Data:    v,
	})
}

// serveResetPreview shows the form and, once a target is chosen, the new offsets.
func serveResetPreview(w http.ResponseWriter, r *http.Request) {
	v := newResetView(r)
	if v.Name == "" {
		page.RenderError(w, r, page.Groups, errNoName)
		return
	}
	if v.Form.Has("to") {
		v.Err = v.preview(r)
	}
	v.render(w, r, "reset.html")
}

func (v *resetView) preview(r *http.Request) error {
	reset, flags, err := parseResetForm(v.Form)
	if err != nil {
		return err
	}
	reset.Flags = visit.Client(r)
	if reset.ByDuration != "" || strings.HasPrefix(reset.To, "@") {
		reset.Timeout = actionTimeout
	}
	if v.ResetResult, err = reset.Preview(r.Context(), v.Name); err != nil {
		return err
	}
	v.Command = groupCommand(r, "reset-offsets", v.Name, append(flags, "--execute")...)
	topics, err := topicsOf(r, v.Offsets)
	if err != nil {
		v.Offsets = nil
		return err
	}
	v.Plan, err = encodeResetOffsets(v.Offsets, topics)
	return err
}

// topicsOf reads the metadata of the topics in a reset.
func topicsOf(r *http.Request, offsets []group.ResetOffset) (topics kadm.TopicDetails, err error) {
	names := kadm.TopicsSet{}
	for _, o := range offsets {
		names.Add(o.Topic)
	}
	err = visit.Client(r).WithAdmin(r.Context(), func(ctx context.Context, adm *kadm.Client) error {
		topics, err = adm.ListTopicsWithInternal(ctx, names.Topics()...)
		return err
	})
	return topics, err
}

// plannedOffset is a previewed offset change, encoded as JSON in the reset form. Old is -1 if no offset was committed.
type plannedOffset struct {
	Topic     string `json:"t"`
	TopicID   string `json:"i"`
	Partition int32  `json:"p"`
	Old       int64  `json:"o"`
	New       int64  `json:"n"`
}

func encodeResetOffsets(offsets []group.ResetOffset, topics kadm.TopicDetails) (string, error) {
	var plan []plannedOffset
	for _, o := range offsets {
		old := int64(-1)
		if o.Old.OK {
			old = o.Old.N
		}
		plan = append(plan, plannedOffset{
			Topic:     o.Topic,
			TopicID:   page.TopicID(topics[o.Topic]),
			Partition: o.Partition,
			Old:       old,
			New:       o.New,
		})
	}
	text, err := json.Marshal(plan)
	return string(text), err
}

// decodeResetOffsets returns the previewed offsets, unless one of their topics has been created again.
func decodeResetOffsets(r *http.Request, text string) (offsets []group.ResetOffset, err error) {
	var plan []plannedOffset
	if err := json.Unmarshal([]byte(text), &plan); err != nil || len(plan) == 0 {
		return nil, usage.Errorf("the form holds no preview; preview again")
	}
	for _, p := range plan {
		o := group.ResetOffset{Topic: p.Topic, Partition: p.Partition, New: p.New}
		if p.Old >= 0 {
			o.Old = output.IntOf(p.Old)
		}
		offsets = append(offsets, o)
	}
	topics, err := topicsOf(r, offsets)
	if err != nil {
		return nil, err
	}
	for _, p := range plan {
		t, err := client.TopicByName(topics, p.Topic)
		if err = cmp.Or(err, page.CheckTopicID(p.TopicID, t)); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}

// serveResetApply commits the previewed offsets from the POST body. The URL is used only to show the equivalent
// command.
func serveResetApply(w http.ResponseWriter, r *http.Request) {
	v := newResetView(r)
	v.Err = v.apply(r)
	if len(v.Offsets) == 0 {
		v.render(w, r, "reset.html")
		return
	}
	v.render(w, r, "done.html")
}

func (v *resetView) apply(r *http.Request) error {
	if err := checkTypedName(r, v.Name, "reset"); err != nil {
		return err
	}
	previewed, err := decodeResetOffsets(r, r.PostFormValue("plan"))
	if err != nil {
		return err
	}
	c := visit.Client(r)
	c.Timeout = actionTimeout
	result, err := group.ApplyReset(r.Context(), c, v.Name, previewed)
	if err != nil {
		return err
	}
	if reset, flags, err := parseResetForm(v.Form); err == nil {
		if len(reset.Topics) > 0 {
			result.Skipped = nil // the user chose the topics, so do not report other partitions as skipped
		}
		v.Command = groupCommand(r, "reset-offsets", v.Name, append(flags, "--execute")...)
	}
	v.ResetResult = result
	return result.Failed
}
