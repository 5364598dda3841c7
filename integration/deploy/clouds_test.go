//go:build deploy

package deploy

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore/objstoretest"
)

// cloudExample is examples/gke or examples/aks with the real providers. The cloud's provider talks to a cloudAPI,
// Helm's to a Kubernetes with a simulated kubelet, and the brokers to the cloud's emulator.
type cloudExample struct {
	*helmRelease
	root *tfRoot
	api  *cloudAPI

	storeAddress string // in Terraform
	storePath    string // in api
}

// newCloudExample returns nil in the test's outer process.
func newCloudExample(t *testing.T, name string, api *cloudAPI) *cloudExample {
	deployTool(t, "tofu")
	providers := filepath.Join(toolsDir(t), "cloud-providers/env/plugins/registry.terraform.io")
	if _, err := os.Stat(providers); err != nil {
		kit.MissingFrom(t, "cloud-providers", "nightly-tests")
	}
	k, client := startKubernetes(t)
	if k == nil {
		return nil
	}
	k.createNamespace()
	e := &cloudExample{helmRelease: &helmRelease{kubelet: k, client: client}, root: tfOpen(t, "examples/"+name), api: api}
	e.root.vars = object{
		"kubeconfig":   k.dir + "/config",
		"kube_context": "test",
		"image":        "registry.example.com:5000/strandline:v1",
		"settings":     quickEviction(),
		"tags":         object{"team": "logs"},
	}
	proxy := httptest.NewServer(api)
	t.Cleanup(proxy.Close)
	e.root.env = append(e.root.env, "HTTPS_PROXY="+proxy.URL, "HTTP_PROXY="+proxy.URL)

	mirror := t.TempDir()
	boxShell(t, mirror, `for host in registry.terraform.io registry.opentofu.org; do
		cp -rs "$1" $host; done`, providers)
	e.root.run("init", "-plugin-dir="+mirror)
	require.NotContains(t, e.root.run("validate"), "Warning")
	return e
}

// useEmulator creates the store's Secret, because the inputs refuse an endpoint and keys. The flags are kubectl's.
func (e *cloudExample) useEmulator(address, path string, flags ...string) {
	outside := e.client.site.Outside + ":9000"
	composePublish(e.t, outside, address)
	e.kubectl(append([]string{
		"create", "secret", "generic", "strandline-store",
		"--from-literal=STRANDLINE_REMOTE_STORE_ENDPOINT=http://" + outside + path,
	}, flags...)...)
}

// terraform runs a command while the kubelet works, and returns its output on one line and its exit code.
func (e *cloudExample) terraform(line string) (string, int) {
	p := startBoxProcess(e.t, "", e.root.command(e.root.program, strings.Fields(line)...))
	// Azure's provider watches a new or deleted lock for two minutes.
	e.untilWithin(10*time.Minute, "the end of terraform "+line, func() bool { return !p.running() })
	return strings.Join(strings.Fields(p.output()), " "), p.wait()
}

func (e *cloudExample) succeeds(line string) {
	e.t.Helper()
	out, code := e.terraform(line)
	require.Zero(e.t, code, out)
}

func (e *cloudExample) fails(line, why string) string {
	e.t.Helper()
	out, code := e.terraform(line)
	require.Equal(e.t, 1, code, out)
	require.Contains(e.t, out, why)
	return out
}

func (e *cloudExample) cli(stdin, args string) string {
	return e.pods["strandline-0"].box.cli(stdin, args)
}

// install applies the example once, and returns the service account of the brokers.
func (e *cloudExample) install(storeURL string) string {
	e.succeeds("apply -auto-approve")
	require.Equal(e.t, 3, e.ready(), "the apply waits for the brokers")
	require.Equal(e.t, storeURL, tfOutput[string](e.root, "store_url"))
	require.Equal(e.t, "strandline-bootstrap.logs.svc:9092", tfOutput[string](e.root, "bootstrap_servers"))
	require.Subset(e.t, strings.Fields(e.data("configmaps/strandline")["server.properties"]),
		[]string{"remote.store.url=" + storeURL})
	require.Equal(e.t, "true", e.data("configmaps/strandline-zones")["votersApart"])
	e.await(3, 0)
	require.Contains(e.t, e.helm("test --logs"), "has passed the check")
	writeToTier(e.t, e.cli, "tiered", "none")
	e.requireRecords()
	return e.pods["strandline-0"].Spec.ServiceAccountName
}

func (e *cloudExample) requireRecords() {
	require.Contains(e.t, e.cli("", "consume tiered --exit-at-end"), imageLines())
}

// upgrade shows that a second plan is empty, and that a refused upgrade stays in the next plan.
func (e *cloudExample) upgrade() {
	e.succeeds("plan -detailed-exitcode")
	e.pending = "strandline-2"
	e.must("DELETE", "pods/strandline-2", "")
	e.until("a broker is down", func() bool { return e.stopped == 1 })
	const image = "registry.example.com:5000/strandline:v2"
	e.root.vars["image"] = image
	e.fails("apply -auto-approve", "pre-upgrade hooks failed")
	out, code := e.terraform("plan -detailed-exitcode")
	require.Equal(e.t, 2, code, out)
	require.Contains(e.t, out, `"tag": "v1" + "tag": "v2"`)

	e.pending = ""
	e.await(3, 1)
	e.succeeds("apply -auto-approve")
	require.Equal(e.t, 4, e.stopped, "the apply waits for each broker")
	e.await(3, 4)
	require.Equal(e.t, image, e.pods["strandline-0"].Spec.Containers[0].Image)
	e.succeeds("plan -detailed-exitcode")
	e.requireRecords()
}

// adoptForgottenReleases shows that an apply keeps the brokers after the state has lost their release, which an
// expired login causes.
func (e *cloudExample) adoptForgottenReleases(addresses string) {
	stopped := e.stopped
	e.succeeds("state rm " + addresses)
	e.succeeds("apply -auto-approve")
	require.Equal(e.t, stopped, e.stopped)
	e.succeeds("plan -detailed-exitcode")
}

// refuseLosses tries to replace and to destroy the protected store. Each change is a variable that the cluster must keep.
func (e *cloudExample) refuseLosses(changes ...string) {
	for _, change := range append(changes, "name=other", "namespace=other") {
		e.fails("plan -var="+change, "A cluster cannot change its name")
	}
	e.guardRefuses("destroy")
	e.guardRefuses("destroy -var=deletion_protection=false")
	e.guardRefuses("destroy -target=" + e.storeAddress)
	e.guardRefuses("apply -replace=" + e.storeAddress)
	e.guardRefuses("apply -replace=helm_release.strandline")

	e.kubectl("config", "set-cluster", "test", "--server=https://localhost:6443", "--insecure-skip-tls-verify")
	e.fails("plan", "The brokers run in the cluster at https://127.0.0.1:6443")
	e.succeeds("apply -auto-approve -replace=terraform_data.context")

	e.kubectl("config", "rename-context", "test", "renamed")
	e.root.vars["kube_context"] = "renamed"
	e.fails("plan", "The brokers run in the context test")
	e.succeeds("apply -auto-approve -replace=terraform_data.context")

	_, deleted := e.api.paths("")
	require.Empty(e.t, deleted)
	e.succeeds("plan -detailed-exitcode")
}

func (e *cloudExample) guardRefuses(line string) {
	e.t.Helper()
	out := e.fails(line+" -auto-approve", "local-exec provisioner error")
	require.Contains(e.t, out, "Output: The cluster is protected")
	require.NotContains(e.t, out, "Destruction complete", line)
}

func (e *cloudExample) requireStore() {
	found, _ := e.api.paths(e.storePath)
	require.Len(e.t, found, 1)
}

// removeBrokers first deletes the blocks, which bypasses the guards but must leave the store. The same configuration
// then brings the cluster back, unprotected. Last comes the manual's step that removes only the brokers.
func (e *cloudExample) removeBrokers(refusal string) {
	boxShell(e.t, e.root.dir, `mkdir away; mv main.tf outputs.tf away; sed '/^module/,$d' away/main.tf >main.tf`)
	e.stopAfter(func() { e.fails("apply -auto-approve", refusal) })
	e.requireStore()
	boxShell(e.t, e.root.dir, `mv away/* .`)

	e.succeeds("apply -auto-approve -var=deletion_protection=false")
	e.await(3, 7)
	e.requireRecords()
	e.stopAfter(func() {
		e.succeeds("destroy -auto-approve -var=deletion_protection=false -target=helm_release.strandline")
	})
	e.requireStore()
	require.Len(e.t, strings.Fields(e.kubectl("get", "pvc", "-o=name")), 3)
}

func (e *cloudExample) removeStore() {
	e.succeeds("destroy -auto-approve")
	left, _ := e.api.paths("")
	require.Empty(e.t, left)
}

const googleBucket = "my-project-strandline"

// newGKEExample returns nil in the test's outer process.
func newGKEExample(t *testing.T) *cloudExample {
	objstoretest.Tool(t, "fake-gcs-server")
	e := newCloudExample(t, "gke", newGoogleAPI())
	if e == nil {
		return nil
	}
	e.storeAddress, e.storePath = "module.strandline.google_storage_bucket.tier", "/storage/v1/b/"+googleBucket
	api := httptest.NewServer(e.api)
	t.Cleanup(api.Close)
	e.root.env = append(e.root.env, "GOOGLE_OAUTH_ACCESS_TOKEN=test",
		"GOOGLE_STORAGE_CUSTOM_ENDPOINT="+api.URL+"/storage/v1/", "GOOGLE_IAM_BETA_CUSTOM_ENDPOINT="+api.URL+"/iam/v1/",
		"GOOGLE_RESOURCE_MANAGER_CUSTOM_ENDPOINT="+api.URL+"/projects/v1/",
		"GOOGLE_CLOUD_BILLING_CUSTOM_ENDPOINT="+api.URL+"/projects/v1/")
	e.root.vars["project"], e.root.vars["region"] = "my-project", "us-central1"
	tfWrite(t, filepath.Join(e.root.dir, "../../modules/google/override.tf"),
		fmt.Sprintf(`resource "time_sleep" "new_role" { create_duration = "%s" }`, googleRoleDelay))
	emulator := objstoretest.StartFakeGCS(t).Config.Endpoint
	boxShell(t, "", `curl -fsS --noproxy '*' --json "$1" "$2/storage/v1/b"`, `{"name":"`+googleBucket+`"}`, emulator)
	e.useEmulator(strings.TrimPrefix(emulator, "http://"), "")
	return e
}

// The GKE example, with TLS and logins.
func TestGKE(t *testing.T) {
	e := newGKEExample(t)
	if e == nil {
		return
	}
	account := e.install("gs://" + googleBucket + "/logs")
	e.requireLogin("strandline-1.strandline.logs.svc:9092")
	e.fails("apply -auto-approve -var=secure=false", "secure = true")

	var bucket struct {
		Location         string
		Labels           object
		SoftDeletePolicy object
		IamConfiguration object
	}
	e.api.one(t, e.storePath, &bucket)
	require.Equal(t, "US-CENTRAL1", strings.ToUpper(bucket.Location))
	require.Equal(t, "logs", bucket.Labels["team"])
	require.Equal(t, object{"retentionDurationSeconds": "0"}, bucket.SoftDeletePolicy)
	require.Equal(t, object{"publicAccessPrevention": "enforced", "uniformBucketLevelAccess": object{"enabled": true}},
		bucket.IamConfiguration)
	var role struct {
		Name                string
		IncludedPermissions []string
	}
	e.api.one(t, "/iam/v1/projects/my-project/roles/*", &role)
	require.ElementsMatch(t, googleRights(t), role.IncludedPermissions)
	var policy struct{ Bindings []object }
	e.api.one(t, e.storePath+"/iam", &policy)
	require.Equal(t, []object{{"role": role.Name, "members": []any{
		"principal://iam.googleapis.com/projects/" + googleProjectNumber +
			"/locations/global/workloadIdentityPools/my-project.svc.id.goog/subject/ns/logs/sa/" + account,
	}}}, policy.Bindings)

	e.upgrade()
	e.adoptForgottenReleases("helm_release.strandline")
	e.refuseLosses("region=europe-west1", "project=other-project")
	// A target leaves the guard out.
	e.fails("apply -auto-approve -replace="+e.storeAddress+" -target="+e.storeAddress, "deletion_policy")
	e.removeBrokers("deletion_policy")

	// The manual's last step protects the store alone. TestAKS leaves it out, because a lock takes minutes.
	e.succeeds("apply -auto-approve -target=module.strandline")
	require.Empty(t, e.kubectl("get", "statefulsets", "-o=name"))
	e.fails("destroy -auto-approve", "Output: The cluster is protected")
	e.succeeds("apply -auto-approve -target=module.strandline -var=deletion_protection=false")
	e.removeStore()
}

// A deployment from the state of 0.15, whose example was open by default.
func TestGKEKeepsAnOpenCluster(t *testing.T) {
	e := newGKEExample(t)
	if e == nil {
		return
	}
	recipes := filepath.Join(e.root.dir, "../../..")
	boxShell(
		t,
		repoPath(t),
		`cp -a "$2/terraform/helm" "$2/new-helm"; cp "$3"/*.tf "$2"; rm -r "$2/terraform/helm"
		git archive "$1" terraform/helm terraform/examples/gke | tar -x -C "$2"`,
		lastOpenRelease,
		recipes,
		e.root.dir,
	)
	e.install("gs://" + googleBucket + "/logs")
	boxShell(t, recipes, `rm -r terraform/helm; mv new-helm terraform/helm; mv *.tf "$1"`, e.root.dir)

	e.root.vars["image"] = "registry.example.com:5000/strandline:v2"
	e.root.vars["values"] = object{"upgrade": object{"overrideReason": "hurry"}}
	e.fails("apply -auto-approve", "secure = false")
	require.Zero(t, e.stopped)
	require.Empty(t, e.keys())
	e.root.vars["secure"] = false
	e.succeeds("apply -auto-approve")
	e.await(3, 3)
	require.Contains(t, e.client.cli("", "consume tiered --exit-at-end"), imageLines())
	e.guardRefuses("apply -replace=helm_release.strandline")

	// A second deployment neither adopts these brokers nor removes them.
	e.root.vars["name"], e.root.vars["values"] = "second", object{"upgrade": object{"overrideReason": "another"}}
	e.fails("apply -auto-approve -state=second.tfstate", "would change store.url")
	require.NotContains(t, e.root.run("state", "list", "-state=second.tfstate"), "helm_release")
	e.await(3, 3)
}

func TestAKS(t *testing.T) {
	azurite := objstoretest.Tool(t, "azurite-blob")
	e := newCloudExample(t, "aks", newAzureAPI())
	if e == nil {
		return
	}
	const group = "/subscriptions/" + azureSubscription + "/resourceGroups/strandline-store"
	const issuer = "https://oidc.example.com/tenant/cluster/"
	accountName := fmt.Sprintf("strandline%.5x", sha256.Sum256([]byte(group)))
	e.storeAddress = "module.strandline.azurerm_storage_account.tier"
	e.storePath = group + "/providers/Microsoft.Storage/storageAccounts/" + accountName
	api := httptest.NewTLSServer(e.api)
	defer api.Close()
	tfWrite(
		t,
		e.dir+"/azure.pem",
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})),
	)
	e.root.env = append(
		e.root.env,
		"SSL_CERT_FILE="+e.dir+"/azure.pem",
		"ARM_METADATA_HOSTNAME="+api.Listener.Addr().String(),
		"ARM_TENANT_ID="+azureTenant,
		"ARM_CLIENT_ID="+azureTenant,
		"ARM_CLIENT_SECRET=test",
		"ARM_USE_CLI=false",
		"ARM_PROVIDER_ENHANCED_VALIDATION=false",
	)
	e.root.vars["subscription_id"], e.root.vars["region"] = azureSubscription, "westeurope"
	e.root.vars["oidc_issuer_url"] = issuer
	e.root.vars["disk_type"] = "PremiumV2_LRS"
	e.useEmulator(startAzurite(t, azurite, accountName), "/"+accountName,
		"--from-literal=STRANDLINE_REMOTE_STORE_ACCESS_KEY_ID="+accountName,
		"--from-literal=STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY="+azureKey)

	account := e.install("azblob://" + accountName + "/strandline/logs")
	require.Equal(t, "true", e.pods["strandline-0"].Metadata.Labels["azure.workload.identity/use"])
	require.True(t, kit.HasJSONField(e.must("GET", "serviceaccounts/"+account, ""),
		"azure.workload.identity/client-id", azureClient))
	class := e.kubectl("get", "pvc/data-strandline-0", "-o=jsonpath={.spec.storageClassName}")
	require.JSONEq(t, `{"skuName": "PremiumV2_LRS", "cachingMode": "None"}`,
		e.kubectl("get", "storageclass", class, "-o=jsonpath={.parameters}"))

	properties := func(pattern string) object {
		var resource struct{ Properties object }
		e.api.one(t, pattern, &resource)
		return resource.Properties
	}
	var store struct {
		Sku  struct{ Name string }
		Tags object
	}
	e.api.one(t, e.storePath, &store)
	require.Equal(t, "Standard_ZRS", store.Sku.Name)
	require.Equal(t, "logs", store.Tags["team"])
	require.Subset(t, properties(e.storePath),
		object{"allowSharedKeyAccess": false, "allowBlobPublicAccess": false, "isHnsEnabled": false})
	require.Subset(t, properties(e.storePath+"/blobServices/default"),
		object{"deleteRetentionPolicy": object{"enabled": false}, "isVersioningEnabled": false})
	require.NotContains(t, e.root.run("output")+e.helm("status -o=json"), azureKey)
	require.Subset(t,
		properties(e.storePath+"/blobServices/default/containers/strandline/providers/*/roleAssignments/*"),
		object{"roleDefinitionId": azureBlobRole, "principalId": azurePrincipal, "principalType": "ServicePrincipal"})
	require.Subset(t, properties(group+"/providers/*/userAssignedIdentities/*/federatedIdentityCredentials/*"), object{
		"issuer":    issuer,
		"subject":   "system:serviceaccount:logs:" + account,
		"audiences": []any{"api://AzureADTokenExchange"},
	})

	e.upgrade()
	e.adoptForgottenReleases("helm_release.strandline helm_release.storage_class")
	e.fails("plan -var=disk_type=Premium_LRS", "cannot change its disk_type")
	e.succeeds("plan -var=disk_type=Premium_LRS -replace=helm_release.storage_class")
	const replaceGroup = "apply -replace=module.strandline.azurerm_resource_group.store"
	e.guardRefuses(replaceGroup)
	// A target leaves the guard out.
	e.fails(replaceGroup+" -auto-approve -target="+e.storeAddress, "ScopeLocked")
	const otherIssuer = "plan -var=oidc_issuer_url=https://oidc.example.com/other/"
	e.fails(otherIssuer, "rights belong to the issuer")
	e.succeeds(otherIssuer + " -replace=module.strandline.terraform_data.issuer")
	e.refuseLosses("region=eastus2")
	e.removeBrokers("ScopeLocked")
	e.removeStore()
}

// startAzurite starts Azurite with the module's account and container, and returns its address.
func startAzurite(t *testing.T, program, account string) string {
	address := kit.FreeAddr(t)
	host, port, _ := net.SplitHostPort(address)
	cmd := exec.Command(program, "--blobHost", host, "--blobPort", port, "--disableTelemetry", "--inMemoryPersistence",
		"--silent", "--skipApiVersionCheck")
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "AZURITE_ACCOUNTS="+account+":"+azureKey)
	p := startBoxProcess(t, "", cmd)
	key, err := container.NewSharedKeyCredential(account, azureKey)
	require.NoError(t, err)
	client, err := container.NewClientWithSharedKeyCredential("http://"+address+"/"+account+"/strandline", key, nil)
	require.NoError(t, err)
	kit.Eventually(t, boxTimeout, "Azurite has the container", func() bool {
		require.True(t, p.running(), p.output())
		_, err := client.Create(t.Context(), nil)
		return err == nil
	})
	return address
}
