//go:build deploy && moto

package deploy

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

const (
	// awsAdmin selects the files that awsFetch has written outside the example's folder.
	awsAdmin = "export STRANDLINE_COMMAND_CONFIG=$HOME/security/admin/client.properties\n"
	awsFetch = "fetch=$(terraform output -raw fetch_admin_files); (cd; $fetch)\n"
	awsRead  = "strandline consume orders --offset earliest --count 1 -b broker-1.strandline.internal:9092\n"
)

func (r motoRoot) keysBucket() string {
	return strings.TrimPrefix(strings.Fields(tfOutput[string](r.tfRoot, "fetch_admin_files"))[3], "s3://")
}

// awaitLogin waits until the cluster has read its first user.
func (r *awsRig) awaitLogin() {
	r.t.Helper()
	assert.Contains(r.t, r.sh(awsAdmin+`for _ in {1..60}; do strandline whoami && exit; sleep 1; done; exit 1`),
		"User:admin")
}

func TestAWSIsSecuredByDefault(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := newAWSRig(motoOpen(t, "three-zones"))
	r.sh("terraform apply\n" + awsFetch)
	r.awaitHealth(3)
	r.awaitLogin()
	r.sh(awsAdmin + "strandline topic create orders --partitions 4; echo kept | strandline produce orders")
	out, err := r.shell(awsRead)
	require.Error(t, err)
	assert.Contains(t, out, "TLS")
	assert.Contains(t, r.sh(`cd; cd security/prometheus
		curl -fsS --cacert ca.pem --cert client.pem https://broker-2.strandline.internal:9644/metrics`), "strandline_build_info")

	t.Log("nobody else has a key")
	keys := r.keysBucket()
	password := strings.TrimSpace(r.sh("sed -n s/^admin.password=//p ~/security/ca/cluster.properties"))
	visible := r.sh("terraform apply; cat terraform.tfstate*")
	for _, b := range r.brokers {
		visible += b.console
	}
	assert.NotRegexp(t, "PRIVATE KEY|"+password, visible)
	assert.Nil(t, r.job.denied.Load(), "the role suffices")
	authority := strings.TrimSpace(r.sh("aws s3 ls s3://" + keys + "/authorities/ | awk 'NR == 1 {print $4}'"))
	for _, command := range []string{"cp s3://KEYS/authorities/" + authority + " -", "rm s3://KEYS/nodes.json"} {
		assert.Regexp(
			t,
			"403|AccessDenied",
			r.brokers["1"].sh("! aws s3 "+strings.ReplaceAll(command, "KEYS", keys)+" 2>&1"),
		)
	}
	node := []byte(r.brokers["1"].sh("cat /etc/strandline/security/node.pem"))
	pair, err := tls.X509KeyPair(node, node)
	require.NoError(t, err)
	assert.NoError(t, pair.Leaf.VerifyHostname("strandline-0123456789abcdef.elb.us-east-1.amazonaws.com"))
	assert.Contains(t, r.aws("Policy", "s3api get-bucket-policy --bucket "+keys), "s3:DeleteObjectVersion")
	r.refuses("would open it to everybody", "plan", "-var=insecure=true")

	t.Log("the scripts work with the fetched files")
	r.vars["settings"] = map[string]string{"num.partitions": "2"}
	r.sh(awsAdmin + "terraform apply; bash ../../modules/aws/roll.sh")
	assert.Empty(t, tfOutput[[]string](r.tfRoot, "outdated_brokers"))
	r.vars["broker_count"] = 4
	out, err = r.shell("bash ../../modules/aws/resize.sh")
	require.Error(t, err)
	assert.Contains(t, out, "STRANDLINE_COMMAND_CONFIG")
	r.sh(awsAdmin + "bash ../../modules/aws/resize.sh")
	assert.Len(t, r.brokers, 4)
	r.vars["broker_count"] = 3
	r.sh(awsAdmin + "bash ../../modules/aws/resize.sh")
	assert.Len(t, r.brokers, 3)

	t.Log("after a deletion, not even an empty volume gets new keys")
	remedies := pageBlocks(t, "docs/terraform.md", "Lost or leaked keys")
	r.sh("aws s3 rm s3://" + keys + `/nodes.json
		terraform apply -replace='module.strandline.aws_ebs_volume.data["3"]'`)
	assert.Contains(t, r.brokers["3"].console, "was deleted")
	r.sh("KEYS=" + keys + remedies[0] + `
		terraform apply -replace='module.strandline.aws_instance.broker["3"]'`)
	r.awaitHealth(3)
	assert.Equal(t, "kept\n", r.sh(awsAdmin+awsRead))

	t.Log("new keys")
	r.aws("@", "s3api create-bucket --bucket my-strandline-keys")
	r.sh("aws s3 mb s3://my-strandline-keys" + remedies[1] +
		pageBlocks(t, "docs/terraform.md", "If no broker starts")[0])
	r.awaitHealth(3)
	r.brokers["2"].sh(remedies[2])
	r.sh("rm -r ~/security; ln -s $PWD/new ~/security")
	r.awaitLogin()
	assert.Equal(t, "kept\n", r.sh(awsAdmin+awsRead))
}

func TestAWSKeepsAnOlderClusterOpen(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	old, _ := kit.EarlierBuild(t, lastOpenRelease)
	if !kit.Isolated(t) {
		return
	}
	root := tfOpen(t, "examples/smallest")
	upgrade := root.useRecipesOf(lastOpenRelease)
	r := newAWSRig(motoStart(root))
	r.upload("0", old)
	r.sh("terraform apply")
	r.awaitHealth(1)
	r.brokers["1"].cli("kept\n", "produce", "orders")

	upgrade()
	r.upload("1", kit.Binary(t))
	const replace = `-replace=module.strandline.aws_instance.broker["1"]`
	r.refuses("runs without logins. To keep that, add: insecure = true", "plan")
	r.refuses("add: insecure = true", "plan", "-var=security_url=s3://releases/keys")
	r.refuses("add: insecure = true", "plan", "-var=security_url=s3://releases/keys", replace)
	r.refuses("add: insecure = true", "plan", "-target=module.strandline", replace)
	r.refuses("add: insecure = true", "plan", "-target=module.strandline.aws_instance.broker", replace)
	refusal, err := r.shell("terraform plan -var=convert_to=secure")
	require.Error(t, err)
	assert.Contains(t, refusal, "A conversion stops the cluster")
	assert.NotContains(t, refusal, "controller.quorum.voters", "a refusal prints no settings")

	r.vars["insecure"] = true
	r.sh("terraform apply; bash ../../modules/aws/roll.sh")
	assert.Equal(t, "kept\n", r.sh(awsRead))

	delete(r.vars, "insecure")
	r.refuses("began without logins", "plan", replace)
	r.vars["convert_to"] = "secure"
	r.sh("terraform apply '" + replace + "'\n" + awsFetch)
	r.awaitHealth(1)
	r.awaitLogin()
	assert.Equal(t, "kept\n", r.sh(awsAdmin+awsRead))
	r.expectEmptyPlan()
	_, err = r.shell(awsRead)
	require.Error(t, err)
}

func TestAWSKeepsAnOlderClusterSecured(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	old, _ := kit.EarlierBuild(t, lastOpenRelease)
	if !kit.Isolated(t) {
		return
	}
	root := tfOpen(t, "examples/smallest")
	upgrade := root.useRecipesOf(lastOpenRelease)
	r := newAWSRig(motoStart(root))
	r.upload("0", old)
	r.vars["security_url"] = "s3://releases/keys"
	r.sh(`strandline security init ~/security --node 1=broker-1.strandline.internal
		aws s3 cp --recursive ~/security/node-1 s3://releases/keys/node-1; terraform apply`)
	r.awaitHealth(1)
	r.awaitLogin()
	r.sh(awsAdmin + "echo kept | strandline produce orders")

	upgrade()
	r.upload("1", kit.Binary(t))
	delete(r.vars, "security_url")
	r.refuses(`Add: security_url = "s3://releases/keys"`, "plan")
	r.refuses("would open it to everybody", "plan", "-var=insecure=true")
	r.refuses(
		"Restore its security_url",
		"plan",
		"-var=insecure=true",
		"-target=module.strandline.aws_instance.broker",
		`-replace=module.strandline.aws_instance.broker["1"]`,
	)
	r.vars["security_url"] = "s3://releases/keys"
	r.sh(awsAdmin + "terraform apply; bash ../../modules/aws/roll.sh")
	assert.Equal(t, "kept\n", r.sh(awsAdmin+awsRead))
}
