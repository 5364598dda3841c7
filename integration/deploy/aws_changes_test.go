//go:build deploy && moto

package deploy

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// applyText returns what an apply prints, on one line.
func (r motoRoot) applyText(args ...string) string {
	r.t.Helper()
	out := r.run(append([]string{"apply", "-auto-approve", "-parallelism=30"}, args...)...)
	return strings.Join(strings.Fields(out), " ")
}

func TestAWSReadme(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoStart(tfReadme(t))
	delete(r.vars, "binary_url")
	assert.Subset(t, r.changes("plan"), []string{
		`create aws_instance.broker["3"]`,
		"create aws_ec2_instance_connect_endpoint.ssh[0]",
		`create aws_vpc_security_group_ingress_rule.group["ssh-brokers-22"]`,
	})
}

// The steps of "If no broker starts" in docs/terraform.md.
func TestAWSWithoutTheBinary(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoOpen(t, "three-zones")
	uploaded := r.vars["binary_url"]
	r.vars["binary_url"], r.vars["security_url"] = "s3://releases/1/strandline", "s3://releases/keys"
	r.vars["deletion_protection"] = false
	r.aws("@", "s3api put-object --bucket releases --key keys/node-1/node.pem")
	r.aws("@", "s3api put-object --bucket releases --key keys/node-3/node.pem")
	assert.Contains(t, r.applyText(), "without s3://releases/1/strandline and s3://releases/keys/node-2/node.pem. Upload")
	r.expectEmptyPlan()
	before := r.brokers()

	r.vars["binary_url"] = uploaded
	r.aws("@", "s3api put-object --bucket releases --key keys/node-2/node.pem")
	out, err := r.try("bash", "-ec",
		`terraform() { "$TF" "$@" -auto-approve; }`+pageBlocks(t, "docs/terraform.md", "If no broker starts")[0])
	require.NoError(t, err, out)
	assert.NotContains(t, out, "cannot start its broker")
	r.expectReplaced(before, "1", "2", "3")
	assert.Empty(t, tfOutput[[]string](r.tfRoot, "outdated_brokers"))
	r.destroy()
}

// A cluster of the previous release takes this module with a new setting, and then a larger volume. It shares its root
// module with clients.
func TestAWSAfterAnUpgrade(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	root := tfOpen(t, "examples/smallest")
	upgrade := root.useRecipesOf(kit.PreviousRelease)
	tfWrite(t, filepath.Join(root.dir, "clients.tf"), `resource "terraform_data" "clients" {
  input      = module.strandline.brokers["1"].instance_id
  depends_on = [module.strandline]
  lifecycle { create_before_destroy = true }
}`)
	r := motoStart(root)
	r.apply()
	before := r.brokers()
	upgrade()
	const setting = `settings = { "num.partitions" = "2" }`
	r.edit(setting)
	assert.Contains(t, r.applyText(), "These brokers are outdated: 1.")
	r.expectReplaced(before)

	out, err := r.try("bash", "../../modules/aws/roll.sh", "true")
	require.NoError(t, err, out)
	assert.Regexp(t, `(?s)attachment.data\["1"\]: Destruction complete.*aws_instance.broker\["1"\]: Creating`, out)
	r.expectReplaced(before, "1")
	assert.NotContains(t, r.run("plan", "-detailed-exitcode"), "Warning")
	rolled := r.brokers()
	assert.Contains(t, r.userData(rolled["1"]), "\nnum.partitions=2\n")

	r.edit(setting + "\nvolume = { size_gib = sensitive(40) }")
	assert.Contains(t, r.applyText(), "These brokers are outdated: 1.")
	r.expectReplaced(rolled)

	r.aws("@", "ec2 stop-instances --instance-ids "+rolled["1"].Instance)
	r.expectEmptyPlan()
	assert.Contains(t, r.applyText(), "start-instances --region us-east-1 --instance-ids "+rolled["1"].Instance)

	r.aws(
		"@",
		"ec2 detach-volume --device /dev/sdf --volume-id "+rolled["1"].Volume+" --instance-id "+rolled["1"].Instance,
	)
	r.aws("@", "ec2 delete-volume --volume-id "+rolled["1"].Volume)
	assert.NotContains(t, r.applyText(), "These brokers")
	repaired := r.brokers()["1"]
	assert.Contains(t, r.userData(repaired), strings.ReplaceAll(repaired.Volume, "-", ""))
}

// The steps of "Losing a zone" in docs/terraform.md, after a refused shrink.
func TestAWSLosesAZone(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoOpen(t, "three-zones")
	r.vars["broker_count"] = 4
	r.apply()
	before := r.brokers()
	r.refuses("run resize.sh", "apply", "-auto-approve", "-var=broker_count=3")
	r.refuses("no zone has two brokers", "plan", `-var=zone_letters=["a","b","c","d"]`)

	r.aws("@", "ec2 terminate-instances --instance-ids "+before["3"].Instance)
	r.vars["zone_letters"] = []string{"a", "b", "d"}
	out, err := r.try("bash", "-ec",
		`terraform() { "$TF" "$@" -auto-approve; }`+pageBlocks(t, "docs/terraform.md", "Losing a zone")[0])
	require.NoError(t, err, out)
	assert.Contains(t, r.applyText(), "These brokers are outdated: 1, 2, 4.")
	moved := r.brokers()["3"]
	assert.Equal(t, "us-east-1d "+moved.Instance,
		r.aws("Volumes[].[AvailabilityZone,Attachments[0].InstanceId]", "ec2 describe-volumes --volume-ids "+moved.Volume))
	delete(before, "3")
	r.expectReplaced(before)
}
