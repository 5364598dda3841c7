package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"strandline/admin/report"
	"strandline/broker/security/authorizer"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/tiering/verify"
)

// endpointRights holds the cluster operation that each status path needs on a Kafka listener.
// Under an authorizer, a path that is not listed is denied. A response that names topics
// must also leave out those for which Query.hidesTopic is true, and pass free text through Query.filter.
var pageRights = map[string]access.Operation{
	report.TierPath:         access.Describe,
	report.SegmentsPath:     access.Describe,
	report.TopicPath:        access.Describe,
	report.SizesPath:        access.Describe,
	report.TrafficPath:      access.Describe,
	report.ClusterPath:      access.Describe,
	report.RecoveryPlanPath: access.Describe,
	report.ExplainPath:      access.Describe, // as DescribeAcls
	report.MissingPath:      access.Describe,
	report.ClientsPath:      access.DescribeConfigs, // as DescribeClientQuotas
	verify.Path:             access.Describe,
	report.WhoamiPath:       everyCaller,
	report.QueuesPath:       everyCaller, // the handler checks Describe on each group

	report.MovesPath:         access.Describe, // as ListPartitionReassignments
	report.RebalancePlanPath: access.Describe,
}

const everyCaller = access.AnyOperation

// kafkaOnlyEndpoints are the status paths whose responses depend on the caller's rights.
var kafkaPages = map[string]page{
	report.RecoveryPlanPath: encoded((*Reporter).recoveryPlan),
	report.WhoamiPath:       encoded((*Reporter).whoami),
	report.QueuesPath:       encoded((*Reporter).queues),
	report.ExplainPath:      encoded((*Reporter).explain),
	report.MissingPath:      encoded((*Reporter).missingRights),
	verify.Path:             encoded((*Reporter).verifyStore),

	report.MovesPath:         encoded((*Reporter).movesInBytes),
	report.RebalancePlanPath: encoded((*Reporter).rebalancePlan),
}

var errDenied = errors.New("not authorized")

// authorizeEndpoint checks the caller's rights to a status path, and to the topic that it names.
func checkPage(caller authorizer.Rights, u *url.URL) error {
	switch op, topic := pageRights[u.Path], u.Query().Get("topic"); {
	case caller.Authorizer == nil:
	case op == 0:
		return fmt.Errorf("%w: the page declares no right", errDenied)
	case op != everyCaller && !caller.May(op, access.Cluster, access.ClusterName):
		return fmt.Errorf("%w: %s needs %s on the cluster", errDenied, caller.Principal, op)
	case topic != "" && !caller.May(access.Describe, access.Topic, topic):
		return fmt.Errorf("%w: %s needs Describe on the topic", errDenied, caller.Principal)
	}
	return nil
}

// hidesTopic reports whether the caller lacks the right to describe a topic.
func (q Query) hides(topic string) bool { return !q.caller.Shows(access.Describe, access.Topic, topic) }

func (r *Reporter) enforcement() report.Enforcement {
	switch {
	case r.Authorizer == nil:
		return report.NoAuthorizer
	case r.Authorizer.ReportOnly():
		return report.ReportOnly
	}
	return report.Enforced
}

func (r *Reporter) whoami(_ context.Context, q Query) (report.Whoami, error) {
	c := q.caller
	return report.Whoami{
		Principal: c.Principal, Host: c.Host().String(), Listener: c.Listener, ACLs: r.enforcement(),
		SuperUser: slices.Contains(r.Broker.SuperUsers, c.Principal),
	}, nil
}

func (r *Reporter) explain(_ context.Context, q Query) (report.Explanation, error) {
	var question authorizer.Question
	if err := json.Unmarshal([]byte(q.url.Query().Get("question")), &question); err != nil {
		return report.Explanation{}, fmt.Errorf("reading the question: %w", err)
	}
	if r.Authorizer == nil {
		return report.Explanation{Allowed: true, Reason: "authorizer.class.name is not set", ACLs: report.NoAuthorizer}, nil
	}
	d := r.Authorizer.Decide(question)
	e := report.Explanation{Allowed: d.Allowed, Ground: d.Ground, Reason: d.Reason(), ACLs: r.enforcement()}
	if d.Ground == authorizer.ByACL {
		e.ACL = &d.ACL
	}
	return e, nil
}

var missingShare = share[authorizer.Missing]{"status.missing-rights", func(r *Reporter, _ cluster.TopicID) authorizer.Missing {
	return r.Authorizer.Missing()
}}

func (r *Reporter) missingRights(ctx context.Context, q Query) (report.MissingRights, error) {
	answers, unanswered := missingShare.gather(ctx, r, q)
	all := report.MissingRights{ACLs: r.enforcement(), Unanswered: unanswered}
	for _, one := range answers {
		all.Dropped += one.Dropped
		for _, right := range one.Rights {
			// A caller that may change ACLs can grant itself every right anyway.
			if q.caller.Shows(access.Describe, right.Resource, right.Name) || q.caller.Shows(access.Alter, access.Cluster, access.ClusterName) {
				all.Rights = append(all.Rights, right)
			}
		}
	}
	return all, nil
}
