package topics

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/server/console/page"
)

// parseTrimForm converts the trim form to TrimOptions and to the equivalent `topic trim` flags.
func parseTrimForm(form url.Values) (t topic.TrimOptions, flags []string, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(form.Get("partition"), ",", " ")) {
		n, err := strconv.ParseUint(word, 10, 31)
		if err != nil {
			return t, nil, usage.Errorf("partition %s: want a partition's number", output.SafeName(word))
		}
		t.Partitions, flags = append(t.Partitions, int32(n)), append(flags, "--partition", word)
	}
	switch value := strings.TrimSpace(form.Get(form.Get("before"))); form.Get("before") {
	case "end":
		t.Before = "end"
	case "offset":
		var offset int64
		offset, err = page.ParseNumber("Offset", value, 0, math.MaxInt64)
		t.Before = strconv.FormatInt(offset, 10)
	case "time":
		var at time.Time
		at, err = page.ParseTime(value)
		t.Before = at.Format(time.RFC3339Nano)
	case "age":
		t.OlderThan = value
		if value == "" {
			err = usage.Errorf("give an age, as in 90m, 36h or 7d")
		}
		return t, append(flags, "--older-than", value), err
	default:
		err = usage.Errorf("choose which records to delete")
	}
	return t, append(flags, "--before", t.Before), err
}

// serveTrim shows the form that deletes records, and a preview once they are chosen. A POST deletes the records listed
// in its body; the URL is used only to show the equivalent command.
func serveTrim(w http.ResponseWriter, r *http.Request, h heading, detail kadm.TopicDetail) {
	v := struct {
		actionForm
		Form         url.Values
		Plan         topic.TrimPlan
		Carried, URL string
	}{
		actionForm: actionForm{heading: h, Losses: []string{"The records are deleted on the disks and in the store."}},
		Form:       r.URL.Query(),
		URL:        r.URL.RequestURI(),
	}
	t, flags, invalid := parseTrimForm(v.Form)
	if invalid == nil {
		v.Command = topicCommand(r, "trim", h.Name, append(flags, "--execute")...)
	}
	switch {
	case r.Method == http.MethodPost:
		v.run(r, detail, func() (err error) {
			var plan topic.TrimPlan
			if json.Unmarshal([]byte(r.PostFormValue("plan")), &plan) != nil || plan.Topic != h.Name || len(plan.Cuts) == 0 {
				return usage.Errorf("the form holds no preview; preview again")
			}
			v.Plan, err = plan.Apply(r.Context(), actionClient(r))
			return err
		})
		v.Done = len(v.Plan.Cuts) > 0 // if v.Err is also set, the trim succeeded only in part
	case !v.Form.Has("before"):
	case invalid != nil:
		v.Err = invalid
	default:
		plan, err := t.Preview(r.Context(), actionClient(r), h.Name)
		carried, unfit := json.Marshal(plan)
		v.Plan = plan
		v.Carried = string(carried)
		v.Err = page.WithLabels(cmp.Or(err, unfit), topicLabels)
	}
	if v.Plan.Offsets() > 0 {
		v.showUndo(r, v.Plan.Undo)
	}
	render(w, r, "trim.html", "Trim "+h.Name, v.Err, v)
}
