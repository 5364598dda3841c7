package admin

import (
	"fmt"
	"net/http"
	"slices"

	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
)

// requireRights refuses the Kafka logins for which check fails.
func requireRights(check func(authorizer.Rights) error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if caller := CallerOf(r); caller.Principal != "" {
			if err := check(caller); err != nil {
				http.Error(w, err.Error(), http.StatusForbidden)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// checkMetricsRights asks for the right to every topic, because the labels of metrics name them all.
func checkMetricsRights(caller authorizer.Rights) error {
	if caller.May(access.Describe, access.Cluster, access.ClusterName) &&
		caller.MayListAll(access.Describe, access.Topic) {
		return nil
	}
	return fmt.Errorf("%s needs Describe on the cluster and on all topics, or a certificate in admin.principals",
		caller.Principal)
}

// checkSuperUser holds without an authorizer too, because no Kafka request shows the insides of the process.
func (a Access) checkSuperUser(caller authorizer.Rights) error {
	if slices.Contains(a.SuperUsers, caller.Principal) {
		return nil
	}
	return fmt.Errorf("profiles need a super user or admin.token, and %s is not in super.users", caller.Principal)
}
