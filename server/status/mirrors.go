package status

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/broker/mirrorcoord"
	"strandline/broker/security/authorizer"
	"strandline/internal/finding"
	"strandline/metadata/access"
)

// Mirrors builds the response at report.MirrorsPath.
func (r *Reporter) Mirrors(ctx context.Context, q Query) (all report.Mirrors, _ error) {
	if r.Parts == nil {
		return all, errors.New("this node is only a controller; ask a broker")
	}
	statuses, unanswered := r.Parts.Mirrors.Status(ctx, q.url.Query().Get("name"), q.url.Query().Get("topic"))
	v := mirrorViewer{q.caller}
	all.Mirrors = editedCopy(statuses, func(s *mirror.Status) {
		s.Topics = v.topics(s.Topics)
		s.Groups = v.groups(s.Groups)
		s.Problems = v.findings(s.Problems)
		s.Notes = v.findings(s.Notes)
		s.Promoted = slices.DeleteFunc(slices.Clone(s.Promoted), q.hidesTopic)
	})
	for _, id := range slices.Sorted(maps.Keys(unanswered)) {
		all.Unanswered = append(all.Unanswered, report.UnansweredBroker{Broker: id, Error: unanswered[id].Error()})
	}
	return all, nil
}

// MirrorActions returns the actions on mirrors, by path, for one request with the given body.
func MirrorActions(mirrors *mirrorcoord.Coordinator, caller authorizer.Rights, body []byte) map[string]Action {
	change := func(apply func(context.Context, string, mirror.Change) (mirror.Changed, error)) Action {
		return func(ctx context.Context, query url.Values) (any, error) {
			var c mirror.Change
			if json.Unmarshal(body, &c) != nil { // the error could quote credentials
				return nil, errors.New("the request does not hold a mirror's settings")
			}
			return apply(ctx, query.Get("name"), c)
		}
	}
	end := func(apply func(context.Context, mirrorcoord.PromotionRequest) (mirror.Promotion, error)) Action {
		return func(ctx context.Context, query url.Values) (any, error) {
			v := mirrorViewer{caller}
			if slices.ContainsFunc(query["topic"], Query{caller: caller}.hidesTopic) {
				return nil, errors.New("not authorized: " + caller.Principal + " needs Describe on the topic")
			}
			timeout, _ := time.ParseDuration(query.Get("timeout")) // it is optional
			p, err := apply(ctx, mirrorcoord.PromotionRequest{
				Mirror:            query.Get("name"),
				Topics:            query["topic"],
				Execute:           query.Get("execute") == "true",
				AllowHiddenGroups: query.Get("allow-hidden-groups") == "true",
				Timeout:           timeout,
				Run:               query.Get("run"),
			})
			p.Topics, p.Groups = v.topics(p.Topics), v.groups(p.Groups)
			p.Obstacles = v.findings(p.Obstacles)
			p.Notes = v.findings(p.Notes)
			p.Failures = v.findings(p.Failures)
			return p, err
		}
	}
	return map[string]Action{
		report.CreateMirrorPath: change(mirrors.Create),
		report.AlterMirrorPath: change(func(ctx context.Context, name string, c mirror.Change) (mirror.Changed, error) {
			return mirror.Changed{}, mirrors.Alter(ctx, name, c)
		}),
		report.PromoteMirrorPath:  end(mirrors.Promote),
		report.FailOverMirrorPath: end(mirrors.FailOver),
		report.DeleteMirrorPath: func(ctx context.Context, query url.Values) (any, error) {
			return struct{}{}, mirrors.Delete(ctx, query.Get("name"))
		},
	}
}

// mirrorViewer removes the topics and groups that a caller may not describe.
type mirrorViewer struct{ caller authorizer.Rights }

func (v mirrorViewer) topics(all []mirror.TopicStatus) []mirror.TopicStatus {
	f := redactionFilter(v.caller)
	return slices.DeleteFunc(editedCopy(all, func(t *mirror.TopicStatus) {
		t.Reason = f.RedactText(finding.Code(t.State), t.Reason)
		t.Partitions = editedCopy(t.Partitions, func(p *mirror.PartitionLag) {
			p.Reason = f.RedactText(finding.Code(t.State), p.Reason)
		})
	}), func(t mirror.TopicStatus) bool { return f != nil && f(t.Name) })
}

func (v mirrorViewer) groups(all []mirror.GroupStatus) []mirror.GroupStatus {
	return slices.DeleteFunc(slices.Clone(all), func(g mirror.GroupStatus) bool {
		return !v.caller.MayList(access.Describe, access.Group, g.Name)
	})
}

// findings may leave the names of groups in the texts, because Describe on the cluster allows listing all groups.
func (v mirrorViewer) findings(all []finding.Finding) []finding.Finding {
	return redactionFilter(v.caller).RedactAll(all)
}
