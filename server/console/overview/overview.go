package overview

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/cluster"
	"strandline/admin/doctor"
	"strandline/admin/report"
	metadata "strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/server/console/page"
	"strandline/server/console/visit"
)

//go:embed *.html *.js
var files embed.FS

var views = page.NewViews(files, template.FuncMap{
	"votersText":     cluster.VoterReachabilityText,
	"nodeFaults":     cluster.NodeFaults,
	"partitionState": cluster.PartitionState,
	"uptime":         cluster.UptimeText,
})

// Routes adds the page and its parts to mux.
func Routes(mux *http.ServeMux) {
	views.Mount(mux)
	mux.HandleFunc("GET /{$}", serveOverview)
	mux.HandleFunc("GET "+page.Load.Path, serveLoad)
	mux.HandleFunc("GET "+page.Clients.Path, serveClients)
	mux.HandleFunc("GET "+page.Doctor.Path, serveDoctor)
	mux.HandleFunc("GET "+page.Events.Path, serveEvents)
	mux.HandleFunc("GET /console/traffic", serveTraffic)
}

type view struct {
	report.Cluster
	Err    error // why the cluster status is missing; Nodes then holds only what any client may see
	Denied bool

	Headlines     []*cluster.HealthProblem
	Disks         map[metadata.BrokerID]brokerDisks
	Active, Racks int
	Leaders       int
	Holds         report.Holds
	Attention     page.Table[report.Partition]
	// MirrorFindings are those of `doctor`. MirrorsErr says why they are unknown.
	MirrorFindings []doctor.Finding
	MirrorsErr     error
}

var unhealthyPartitionListing = page.TableSpec[report.Partition]{
	Noun:    "partition",
	Sort:    "state",
	PerPage: 20,
	Text:    func(p report.Partition) string { return p.Topic },
	Columns: []page.Column[report.Partition]{
		{Key: "topic", Title: "Topic", Compare: page.CompareBy(func(p report.Partition) string { return p.Topic })},
		{Title: "Partition", Number: true},
		{Key: "state", Title: "State", Compare: page.CompareBy(cluster.UrgencyRank)},
		{Title: "Leader", Wide: true},
		{Title: "Replicas", Wide: true},
		{Title: "In sync", Wide: true},
	},
}

func serveOverview(w http.ResponseWriter, r *http.Request) {
	var v view
	c := visit.Client(r)
	if v.Err = c.GetStatus(r.Context(), report.ClusterPath, &v.Cluster); v.Err == nil {
		v.Headlines = cluster.Headlines(&v.Cluster, cluster.CheckHealth(&v.Cluster, visit.FromRequest(r).Command))
		v.Disks = describeDisks(r, v.Nodes)
		v.Attention = page.BuildTable(r, v.Partitions, unhealthyPartitionListing)
		v.Holds = v.HoldsToPrint()
		v.computeTotals()
		v.dedupeNodeNotes()
		if len(v.Mirrors) > 0 {
			var all report.Mirrors
			v.MirrorsErr = c.GetStatus(r.Context(), report.MirrorsPath, &all)
			v.MirrorFindings = doctor.ExamineMirrors(all.Mirrors)
		}
	} else if v.Denied = client.IsAuthorizationError(v.Err); v.Denied {
		_ = c.WithAdmin(r.Context(), v.listBrokers) // the page already shows an error
	}
	views.Render(w, r, "overview.html", page.View{Title: "Cluster", Section: page.Cluster, Data: &v})
}

func (v *view) computeTotals() {
	var racks []string
	for _, n := range v.Nodes {
		v.Leaders += n.Leaders
		if n.State == report.Active {
			v.Active++
		}
		if n.Rack != "" && !slices.Contains(racks, n.Rack) {
			racks = append(racks, n.Rack)
		}
	}
	v.Racks = len(racks)
}

// dedupeNodeNotes shows a note that several nodes share only on the first of them. The other nodes refer to that node.
func (v *view) dedupeNodeNotes() {
	notes := cluster.CollectNodeProblems(v.Nodes)
	for i := range v.Nodes {
		var own []string
		for _, note := range notes {
			if at := slices.Index(note.Nodes, v.Nodes[i].ID); at == 0 {
				own = append(own, note.Text)
			} else if at > 0 {
				own = append(own, fmt.Sprint("see the note of node ", note.Nodes[0]))
			}
		}
		v.Nodes[i].Note = strings.Join(slices.Compact(own), "; ")
	}
}

// SlowDisks returns the nodes that report a slow disk.
func (v *view) SlowDisks() (nodes []metadata.BrokerID) {
	for _, n := range v.Nodes {
		if slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return f.Code == report.CodeDiskSlow }) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// CertificatesExpire reports whether a node warns of a certificate.
func (v *view) CertificatesExpire() bool {
	for _, n := range v.Nodes {
		for _, f := range n.Findings {
			if f.Code == report.CertificateExpiring || f.Code == report.CertificateExpired {
				return true
			}
		}
	}
	return false
}

func (v *view) Status() *report.Cluster { return &v.Cluster }

// Balance says what balancing by load does.
func (v *view) Balance() []string { return cluster.BalanceTexts(&v.Cluster) }

// PartitionCount counts the partitions of all topics.
func (v *view) PartitionCount() int { return v.Leaders + v.Offline }

func (v *view) listBrokers(ctx context.Context, adm *kadm.Client) error {
	meta, err := adm.BrokerMetadata(ctx)
	v.ClusterID, v.Nodes = meta.Cluster, nil
	for _, b := range meta.Brokers {
		node := report.Node{ID: metadata.BrokerID(b.NodeID), Host: net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))}
		if b.Rack != nil {
			node.Rack = *b.Rack
		}
		v.Nodes = append(v.Nodes, node)
	}
	return err
}

// serveTraffic answers with the current data point of the traffic graphs.
func serveTraffic(w http.ResponseWriter, r *http.Request) {
	var now report.Traffic
	if err := visit.Client(r).GetStatus(r.Context(), report.TrafficPath, &now); err != nil {
		http.Error(w, client.ExplainError(err), page.HTTPStatusOf(err))
		return
	}
	now.Topics = nil
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(now)
}
