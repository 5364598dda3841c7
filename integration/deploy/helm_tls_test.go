//go:build deploy

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// issueScript stands in for cert-manager, with its default key: RSA in PKCS1. Its CA is an intermediate one.
const issueScript = `
request() { openssl req -new -key "$1.key" -subj "/CN=$2" "${@:3}"; }
sign() { openssl x509 -req -CA "$1.crt" -CAkey "$1.key" -copy_extensions copy -days 90; }
if [ ! -e ca.crt ]; then
  for key in ca middle; do openssl ecparam -name prime256v1 -genkey -noout -out $key.key; done
  request ca root -x509 -days 365 >ca.crt
  request middle middle -addext basicConstraints=critical,CA:TRUE | sign ca >middle.crt
fi
openssl genrsa -traditional -out tls.key 2048
request tls "$1" -addext "extendedKeyUsage=$2" -addext "subjectAltName=$3" | sign middle | cat - middle.crt >tls.crt`

// issueSecret writes a Secret for the manual's Certificate, with the named files and after some replacements in the
// Certificate's text.
func (h *helmRelease) issueSecret(files string, replacements ...string) {
	text := strings.NewReplacer(replacements...).Replace(manualBlocks(h.t, "With cert-manager")[0])
	spec := chartField(chartObjects(h.t, text), "Certificate/strandline", "spec").(object)
	var usages, names []string
	for _, usage := range spec["usages"].([]any) {
		if side, found := strings.CutSuffix(usage.(string), " auth"); found {
			usages = append(usages, side+"Auth")
		}
	}
	for _, name := range spec["dnsNames"].([]any) {
		names = append(names, fmt.Sprint("DNS:", name))
	}
	boxShell(h.t, h.dir, issueScript, spec["commonName"].(string), strings.Join(usages, ","), strings.Join(names, ","))
	name := spec["secretName"].(string)
	h.kubectl("delete", "secret", name, "--ignore-not-found")
	h.kubectl("create", "secret", "generic", name, "--type=kubernetes.io/tls", "--from-file="+files)
}

// A cluster with the hook's keys changes to the recipe "With cert-manager", and takes a renewal while it runs.
func TestHelmWithCertManager(t *testing.T) {
	kit.OnlyLong(t)
	h := newHelmRelease(t)
	if h == nil {
		return
	}
	const tls, all = " --set security.tlsSecretName=strandline-tls", "tls.crt,tls.key,ca.crt"
	h.helm("install" + h.store)
	h.await(3, 0)
	h.pods["strandline-0"].box.cli("kept\n", "produce before")
	h.issueSecret(all)
	h.hookRefuses(" --set security.secretName=strandline-tls", "name it in security.tlsSecretName")
	h.hookRefuses(tls, "To give them other keys")
	h.convert(tls + " --set security.convertReason=cert-manager")
	h.helm("test")
	h.hookRefuses("", "set security.tlsSecretName=strandline-tls")

	h.pods["strandline-0"].box.cli("secret", "user set admin")
	tfWrite(t, h.dir+"/app/admin/ca.pem", h.data("configmaps/strandline-security")["ca.crt"])
	tfWrite(t, h.dir+"/app/admin/client.properties", `security.protocol=SASL_SSL
ssl.truststore.location=`+h.dir+`/app/admin/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`)
	h.client.requireLogin(h.dir+"/app", "strandline-1.strandline:9092")

	h.issueSecret(all)
	broker, renewed := h.pods["strandline-1"].box, h.secret("strandline-tls")
	for name, text := range renewed {
		broker.write("/run/secrets/renewed/"+name, text)
	}
	mounted := broker.Root + "/run/secrets/"
	require.NoError(t, unix.Renameat2(unix.AT_FDCWD, mounted+"renewed", unix.AT_FDCWD, mounted+"strandline",
		unix.RENAME_EXCHANGE))
	h.until("the broker shows the renewed certificate", func() bool {
		shown := boxShell(
			t,
			"",
			`openssl s_client -connect "$1:9092" </dev/null 2>/dev/null | openssl x509`,
			broker.address,
		)
		return strings.HasPrefix(renewed["tls.crt"], shown)
	})

	h.issueSecret(all, ", client auth", "")
	h.hookRefuses(tls, "`client auth`")
	h.issueSecret("tls.crt,tls.key")
	h.hookRefuses(tls, "security.caConfigMapName")
	h.kubectl("create", "configmap", "company", "--from-file=ca.crt")
	h.helm("upgrade --reuse-values --set security.caConfigMapName=company")
	h.await(3, 6)
	h.requireRecord()
}

// The chart's settings for a TLS Secret must guard what those of `security init` guard.
func TestChartSecuresATLSSecretAsAFolder(t *testing.T) {
	t.Parallel()
	// The chart's other files and variables set these.
	const elsewhere = `^(#|$|node.id|process.roles|controller\.|(advertised\.|admin\.)?listeners|super.users|sasl.scram.initial)`
	want := boxShell(t, t.TempDir(), `"$1" security init --node-dir /run/secrets/strandline --node 0=broker >/dev/null
		grep -vE "$2" security/node-0/server.properties | sed 's/node.pem/tls.crt/; s/ca.pem/ca.crt/'`,
		kit.Binary(t), elsewhere)
	got := chartField(chartRender(t, "strandline", "security: {tlsSecretName: tls}"),
		"ConfigMap/strandline", "data", "security.properties")
	require.Equal(t, want, got)
}

func TestChartGivesClientsTheirTLSSecrets(t *testing.T) {
	t.Parallel()
	const values = `{security: {tlsSecretName: tls%s}, monitoring: {serviceMonitor: true, clientSecretName: scraper},
  tableWriters: {lake: {topics: [a], warehouse: w, clientSecretName: lake}}}`
	for bundle, ca := range map[string]object{
		"":                           {"secret": object{"name": "scraper", "key": "ca.crt"}},
		", caConfigMapName: company": {"configMap": object{"name": "company", "key": "ca.crt"}},
	} {
		objects := chartRender(t, "strandline", fmt.Sprintf(values, bundle))
		require.Subset(t, chartField(objects, "ServiceMonitor/strandline", "spec", "endpoints", 0, "tlsConfig"), object{
			"ca":        ca,
			"cert":      object{"secret": object{"name": "scraper", "key": "tls.crt"}},
			"keySecret": object{"name": "scraper", "key": "tls.key"},
		})
		sources := chartField(objects, "Deployment/strandline-table-lake", "spec", "template", "spec", "volumes", 1,
			"projected", "sources")
		require.Equal(t, "lake", chartField(sources, 0, "secret", "name"))
		require.Equal(t, bundle != "", strings.Contains(fmt.Sprint(sources), "name:company"))
		require.Contains(t, chartField(objects, "ConfigMap/strandline-table", "data", "client.properties"), "/tls.crt\n")
	}
}
