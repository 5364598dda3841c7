package kubernetes

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/authority"
	"strandline/cmd/strandline/security"
)

func TestTLSSecretRule(t *testing.T) {
	ca, err := authority.New(authority.CertificateRequest{Name: "ca", Now: installedAt, Lifetime: time.Hour})
	require.NoError(t, err)
	issued := func(name string, hosts ...string) step {
		pair, err := ca.Issue(authority.CertificateRequest{Name: name, Hosts: hosts, Now: installedAt, Lifetime: time.Hour})
		require.NoError(t, err)
		return func(_ *wish, s *state) {
			s.secrets["tls"] = secret{
				files: security.Folder{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": ca.Certificate},
			}
		}
	}
	other, err := authority.New(authority.CertificateRequest{Name: "other", Now: installedAt, Lifetime: time.Hour})
	require.NoError(t, err)
	otherCA := func(_ *wish, s *state) { s.secrets["tls"].files["ca.crt"] = other.Certificate }
	runs := func(keys keySource) step {
		return func(_ *wish, s *state) { s.running, s.live, s.mounted = true, secured, keys }
	}
	const node, bootstrap, pods = "strandline-node", "s-bootstrap.logs.svc", "*.s.logs.svc"
	var (
		eachPod      = issued(node, bootstrap, "s-0.s.logs.svc", "s-1.s.logs.svc", "s-2.s.logs.svc")
		noCA    step = func(_ *wish, s *state) { delete(s.secrets["tls"].files, "ca.crt") }
		missing step = func(_ *wish, s *state) { delete(s.secrets, "tls") }
		stopped step = func(_ *wish, s *state) { s.running = false }

		bundle   step = func(w *wish, _ *state) { w.hasTrustStore = true }
		super    step = func(w *wish, _ *state) { w.superUsers = []string{"User:CN=kafka", "User:"} }
		grown    step = func(w *wish, _ *state) { w.brokers = 4 }
		domain   step = func(w *wish, _ *state) { w.domain = "example.com" }
		asFolder step = func(w *wish, _ *state) { w.isTLS = false }
		leftOut  step = func(w *wish, _ *state) { w.isTLS, w.ownSecret = false, "" }
		convert  step = func(w *wish, _ *state) { w.ConvertReason = "a" }
	)
	for name, c := range map[string]struct {
		steps   []step
		refusal string
	}{
		"new":                 {nil, ""},
		"upgrade":             {[]step{runs(keySource{"tls", true})}, ""},
		"not issued":          {[]step{missing}, errNotIssued.Error()},
		"no subject":          {[]step{issued("", bootstrap, pods), super}, "commonName to strandline-node"},
		"another subject":     {[]step{issued("kafka", bootstrap, pods)}, "Add User:CN=kafka to security.superUsers"},
		"a listed subject":    {[]step{issued("kafka", bootstrap, pods), super}, ""},
		"one usage":           {[]step{issued(node)}, "usages"},
		"no pods":             {[]step{issued(node, bootstrap)}, "Add *.s.logs.svc to"},
		"no Service":          {[]step{issued(node, pods)}, "Add s-bootstrap.logs.svc to"},
		"no wildcard":         {[]step{eachPod}, ""},
		"no wildcard, grown":  {[]step{eachPod, grown}, "Add *.s.logs.svc to"},
		"no domain":           {[]step{domain}, "Add *.example.com to"},
		"no CA":               {[]step{noCA}, "security.caConfigMapName"},
		"another CA":          {[]step{otherCA}, "ca.crt does not accept its certificate"},
		"no CA, but a bundle": {[]step{noCA, bundle}, ""},
		"named as a folder":   {[]step{asFolder}, "name it in security.tlsSecretName"},
		"left out":            {[]step{runs(keySource{"tls", true}), leftOut}, "set security.tlsSecretName=tls"},
		"converting too early": {
			[]step{runs(keySource{secret: "s-security"}), convert}, "remove security.tlsSecretName",
		},
		"converting": {[]step{runs(keySource{secret: "s-security"}), stopped, convert}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w, s := defaultWish(), state{}.after()
			w.ownSecret, w.isTLS = "tls", true
			for _, step := range append([]step{issued(node, bootstrap, pods)}, c.steps...) {
				step(&w, &s)
			}
			writes, err := w.plan(s, installedAt)
			require.Empty(t, writes)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			if !w.hasTrustStore {
				require.Equal(t, string(ca.Certificate), w.authorities(s))
			}
		})
	}
}

// Some issuers give only `server auth` by default, and others no usages, which allows all.
func TestANodeIsBothServerAndClient(t *testing.T) {
	for want, usages := range map[int][][]x509.ExtKeyUsage{
		0: {nil, {x509.ExtKeyUsageAny}, {x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}},
		1: {{x509.ExtKeyUsageServerAuth}, {x509.ExtKeyUsageClientAuth}},
	} {
		w := defaultWish()
		leaf := certificate(
			t,
			state{}.after(mustPlan(t, w, state{}, installedAt)...).secrets["s-security"].files["node.pem"],
		)
		for _, leaf.ExtKeyUsage = range usages {
			require.Len(t, w.certificateFaults(leaf), want, leaf.ExtKeyUsage)
		}
	}
}
