//go:build deploy

package deploy

import (
	"encoding/json"
	"image"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"strandline/integration/kit"
)

func monitoringPath(t *testing.T, name string) string {
	return repoPath(t, "terraform/monitoring", name)
}

func monitoringFile(t *testing.T, name string) []byte {
	data, err := os.ReadFile(monitoringPath(t, name))
	require.NoError(t, err)
	return data
}

type dashFile struct {
	raw        []byte
	UID        string
	Templating struct {
		List []struct{ Name, Query string }
	}
	Panels []struct {
		ID                       int
		Type, Title, Description string
		GridPos                  struct{ X, Y, W, H int }
		Targets                  []struct{ RefID, Expr, LegendFormat string }
	}
}

// dashFiles returns the dashboards by the names of their files.
func dashFiles(t *testing.T) map[string]dashFile {
	paths, err := filepath.Glob(monitoringPath(t, "grafana/dashboards/*.json"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	files := map[string]dashFile{}
	for _, path := range paths {
		d := dashFile{raw: monitoringFile(t, "grafana/dashboards/"+filepath.Base(path))}
		require.NoError(t, json.Unmarshal(d.raw, &d), path)
		files[strings.TrimSuffix(filepath.Base(path), ".json")] = d
	}
	return files
}

// dashQuery is an expression, with the template that shows its labels.
type dashQuery struct{ expr, shown string }

// dashQueries returns every query as dashboard/panel/refId or dashboard/variable.
func dashQueries(t *testing.T) map[string]dashQuery {
	queries := map[string]dashQuery{}
	labelValues := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)
	for name, d := range dashFiles(t) {
		for _, v := range d.Templating.List {
			if m := labelValues.FindStringSubmatch(v.Query); m != nil {
				queries[name+"/"+v.Name] = dashQuery{m[1], "{{" + m[2] + "}}"}
			}
		}
		for _, p := range d.Panels {
			for _, q := range p.Targets {
				key := name + "/" + p.Title + "/" + q.RefID
				require.NotContains(t, queries, key)
				queries[key] = dashQuery{q.Expr, q.LegendFormat}
			}
		}
	}
	return queries
}

type alertRule struct {
	Alert, Expr         string
	Labels, Annotations map[string]string
}

func alertRules(t *testing.T) (rules []alertRule) {
	var file struct{ Groups []struct{ Rules []alertRule } }
	require.NoError(t, yaml.Unmarshal(monitoringFile(t, "alerts.yml"), &file))
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	require.NotEmpty(t, rules)
	return rules
}

var (
	dashSelector = regexp.MustCompile(`\b((?:strandline|process)_\w+|up\b|ALERTS)(\{[^}]*\})?`)
	dashMatcher  = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`)
	dashGrouping = regexp.MustCompile(`\b(?:by|on|without|ignoring) \(([^)]+)\)`)
	dashShown    = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+) ?\}\}`)
)

// targetLabels come from Prometheus, and not from a node.
var targetLabels = []string{"job", "instance", "namespace", "writer"}

// unknownNames returns the metrics that do not exist, and the labels that they lack.
func (q dashQuery) unknownNames(labelsOf map[string][]string) (unknown []string) {
	var available []string
	check := func(found [][]string, known []string) {
		for _, m := range found {
			for label := range strings.SplitSeq(m[1], ", ") {
				if !slices.Contains(targetLabels, label) && !slices.Contains(known, label) {
					unknown = append(unknown, label)
				}
			}
		}
	}
	for _, m := range dashSelector.FindAllStringSubmatch(q.expr, -1) {
		labels, exists := labelsOf[m[1]]
		if !exists {
			unknown = append(unknown, m[1])
		}
		check(dashMatcher.FindAllStringSubmatch(m[2], -1), labels)
		available = append(available, labels...)
	}
	check(dashGrouping.FindAllStringSubmatch(q.expr, -1), available)
	check(dashShown.FindAllStringSubmatch(q.shown, -1), available)
	return unknown
}

func TestMonitoringUsesMetricsThatExist(t *testing.T) {
	t.Parallel()
	labelsOf := map[string][]string{
		"up":                            nil,
		"ALERTS":                        {"alertname", "alertstate"},
		"process_cpu_seconds_total":     nil,
		"process_resident_memory_bytes": nil,
		"process_open_fds":              nil,
		"process_max_fds":               nil,
		"process_start_time_seconds":    nil,
	}
	reference, err := os.ReadFile(repoPath(t, "docs/metrics.md")) // generated from the code
	require.NoError(t, err)
	ofTables, err := os.ReadFile(repoPath(t, "docs/tables.md")) // the writer's tests compare it with the code
	require.NoError(t, err)
	reference = append(reference, ofTables...)
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (.*?) \\|").FindAllStringSubmatch(string(reference), -1) {
		labelsOf[m[1]] = strings.Split(m[2], ", ")
	}
	for _, histogram := range []string{
		"strandline_request_duration_seconds", "strandline_remote_request_seconds", "strandline_produce_duration_seconds",
	} {
		labelsOf[histogram+"_count"] = labelsOf[histogram]
		labelsOf[histogram+"_bucket"] = append([]string{"le"}, labelsOf[histogram]...)
	}
	queries := dashQueries(t)
	for _, r := range alertRules(t) {
		queries[r.Alert] = dashQuery{r.Expr, r.Annotations["summary"]}
	}
	for name, q := range queries {
		assert.Regexp(t, dashSelector, q.expr, name)
		assert.Empty(t, q.unknownNames(labelsOf), name)
	}
	wrong := dashQuery{`sum by (dir, zone) (strandline_disk_full{disk="a"} + strandline_gone)`, "{{topic}}"}
	require.Equal(t, []string{"disk", "strandline_gone", "zone", "topic"}, wrong.unknownNames(labelsOf))
}

// Grafana generates its Foundation SDK from its schemas. The strict decoder refuses
// unknown fields, wrong types and missing fields.
func TestDashboardsFitGrafanasSchema(t *testing.T) {
	t.Parallel()
	schemas := cog.NewRuntime()
	schemas.RegisterDataqueryVariant(prometheus.VariantConfig())
	schemas.RegisterPanelcfgVariant(stat.VariantConfig())
	schemas.RegisterPanelcfgVariant(table.VariantConfig())
	schemas.RegisterPanelcfgVariant(timeseries.VariantConfig())
	files := dashFiles(t)
	for name, d := range files {
		var decoded dashboard.Dashboard
		require.Empty(t, decoded.UnmarshalJSONStrict(d.raw), name) // success is an empty list of errors
		require.Empty(t, decoded.Validate(), name)
		for _, field := range []string{"colorMode", "legendFormat", "gridPos"} {
			misspelt := strings.Replace(string(d.raw), field, "misspelt", 1)
			require.ErrorContains(t, new(dashboard.Dashboard).UnmarshalJSONStrict([]byte(misspelt)), "misspelt", field)
		}
		require.Equal(t, "strandline-"+name, d.UID)
		for _, link := range regexp.MustCompile(`/d/strandline-(\w+)`).FindAllSubmatch(d.raw, -1) {
			require.NotEmpty(t, files[string(link[1])].UID, "%s links to %s", name, link[0])
		}
		d.checkPanels(t)
	}
}

func (d dashFile) checkPanels(t *testing.T) {
	variables := []string{"$__rate_interval"}
	for _, v := range d.Templating.List {
		variables = append(variables, "$"+v.Name)
	}
	var taken []image.Rectangle
	ids := map[int]bool{}
	for _, p := range d.Panels {
		where, g := d.UID+": "+p.Title, p.GridPos
		area := image.Rect(g.X, g.Y, g.X+g.W, g.Y+g.H)
		assert.False(t, area.Max.X > 24 || slices.ContainsFunc(taken, area.Overlaps), "%s does not fit", where)
		assert.False(t, ids[p.ID], "%s repeats an id", where)
		taken, ids[p.ID] = append(taken, area), true
		assert.True(t, p.Type == "row" || p.Description != "", "%s has no description", where)
		for _, q := range p.Targets {
			assert.Subset(t, variables, regexp.MustCompile(`\$\w+`).FindAllString(q.Expr, -1), where)
			for _, selector := range dashSelector.FindAllString(q.Expr, -1) {
				assert.Contains(t, selector, `job="$job"`, "%s mixes clusters", where)
			}
		}
	}
}

func TestEachAlertFiresAndStaysQuiet(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"check", "config", monitoringPath(t, "prometheus.yml")},
		append([]string{"test", "rules"}, splitAlertTests(t)...),
		{"test", "rules", monitoringPath(t, "causes_test.yml"), monitoringPath(t, "alerts_day_test.yml")},
	} {
		out, errOut, code := kit.Promtool(t, "", args...)
		require.Zero(t, code, "%s%s", out, errOut)
	}
	var file struct {
		Tests []struct {
			Cases []struct {
				Alertname string
				Alerts    []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	require.NoError(t, yaml.Unmarshal(monitoringFile(t, "alerts_test.yml"), &file))
	fires := map[string][]bool{}
	for _, test := range file.Tests {
		for _, c := range test.Cases {
			fires[c.Alertname] = append(fires[c.Alertname], len(c.Alerts) > 0)
		}
	}
	for _, r := range alertRules(t) {
		assert.Subset(t, fires[r.Alert], []bool{true, false}, "%s needs a firing and a quiet case", r.Alert)
		assert.Contains(t, []string{"critical", "warning"}, r.Labels["severity"], r.Alert)
		assert.Regexp(t, `^[A-Z].+\.$`, r.Annotations["remedy"], r.Alert)
		if r.Labels["severity"] == "critical" {
			assert.NotContains(t, r.Expr, "ALERTS", "%s must fire whatever else does", r.Alert)
		}
	}
}
