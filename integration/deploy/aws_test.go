//go:build deploy && moto

package deploy

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestAWSThreeZones(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoOpen(t, "three-zones")
	r.vars["settings"], r.vars["load_balancer"] = policySettings, true
	r.refuses("us-east-1e does not offer", "plan", `-var=zone_letters=["a","b","e"]`)
	r.run("plan", "-out=plan")
	r.run("apply", "-parallelism=30", "plan")
	r.expectEmptyPlan()
	bucket, brokers := tfOutput[string](r.tfRoot, "bucket"), r.brokers()
	assert.Contains(t, r.userData(brokers["1"]),
		"\nclient.zone.networks=us-east-1a=10.90.0.0/20,us-east-1b=10.90.16.0/20,us-east-1c=10.90.32.0/20\n")
	assert.Equal(t, "internal", r.aws("LoadBalancers[].Scheme", "elbv2 describe-load-balancers"))
	assert.Equal(t, "required required required",
		r.aws("Reservations[].Instances[].MetadataOptions.HttpTokens", "ec2 describe-instances"))
	const rules = "tier/ 1 None None tier/owner/ None 1 None tier/bundles/ None 1 None tier/journal/ None 1 None tier/ None 1 None"
	assert.Equal(t, rules, r.aws(
		"Rules[].[Filter.Prefix,AbortIncompleteMultipartUpload.DaysAfterInitiation,NoncurrentVersionExpiration.NoncurrentDays,Expiration.Days]",
		"s3api get-bucket-lifecycle-configuration --bucket "+bucket,
	))
	t.Run("the instances' user data runs the main job", func(t *testing.T) {
		root := *r.tfRoot
		root.t = t
		rig := newAWSRig(motoRoot{&root})
		rig.follow()
		assert.Contains(t, rig.awaitHealth(3), "us-east-1c")
		rig.job.store.Bucket, rig.job.cli = bucket, rig.brokers["1"].cli
		require.NoError(t, rig.job.write())
		require.NoError(t, rig.job.finish())
	})

	r.refuses("protected", "destroy", "-auto-approve")
	r.refuses("cannot move", "plan", `-var=zone_letters=["b","a","c"]`)
	for _, change := range r.changes("plan", "-var=broker_count=4") {
		assert.Regexp(t, `^create .*\["4"\]$`, change)
	}

	// A new binary, image and instance type touch no instance.
	r.vars["binary_url"], r.vars["instance_type"] = "s3://releases/2/strandline_linux_arm64", "m7g.xlarge"
	r.edit(fmt.Sprintf("ami_id = %q", r.aws("Images[0].ImageId", "ec2 describe-images")))
	assert.ElementsMatch(
		t,
		[]string{"update aws_iam_role_policy.binary[0]", "replace terraform_data.s3_urls_changed"},
		r.apply(),
	)
	assert.Equal(t, []string{"1", "2", "3"}, tfOutput[[]string](r.tfRoot, "outdated_brokers"))

	// The roll stops at a cluster that is unhealthy after the first replacement.
	r.env = append(r.env, "WAIT_SECONDS=0")
	out, err := r.try("bash", "../../modules/aws/roll.sh", "mkdir", "succeeds-once")
	require.Error(t, err)
	assert.Contains(t, out, "no further broker is replaced")
	assert.Equal(t, 1, strings.Count(out, "Apply complete!"))
	r.expectReplaced(brokers, "1")
	first := r.brokers()["1"]
	assert.Equal(t, first.Address, r.aws("ResourceRecordSets[?Name=='"+first.Host+".'].ResourceRecords[].Value",
		"route53 list-resource-record-sets --hosted-zone-id "+r.aws("HostedZones[].Id", "route53 list-hosted-zones")))
	assert.Contains(t, r.userData(first), "releases/2/")
	assert.Equal(t, first.Instance+" True",
		r.aws("Volumes[].[Attachments[0].InstanceId,Encrypted]", "ec2 describe-volumes --volume-ids "+first.Volume))

	out, err = r.try("bash", "../../modules/aws/roll.sh", "sh", "-c", `"$TF" output -json outdated_brokers >>checks`)
	require.NoError(t, err, out)
	checks, err := os.ReadFile(filepath.Join(r.dir, "checks"))
	require.NoError(t, err)
	assert.Equal(t, []string{`["2","3"]`, `["3"]`, `[]`}, strings.Fields(string(checks)))
	r.expectReplaced(brokers, "1", "2", "3")

	r.refuses("change the voters", "plan", "-var=broker_count=2")
	r.edit("voter_count = 1")
	r.refuses("protected", "apply", "-auto-approve", "-var=broker_count=2")
	r.vars["deletion_protection"] = false
	r.apply()
	r.destroy()
}

func (r motoRoot) userData(b motoBroker) string {
	script, err := base64.StdEncoding.DecodeString(r.aws("UserData.Value",
		"ec2 describe-instance-attribute --attribute userData --instance-id "+b.Instance))
	require.NoError(r.t, err)
	return string(script)
}

func TestAWSSmallest(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoOpen(t, "smallest")
	r.edit("keep_deleted_objects_days = 7\ntables_prefix = \"lake/tables\"")
	r.apply()
	r.expectEmptyPlan()

	lake, tables := tfOutput[string](r.tfRoot, "bucket"), tfOutput[map[string]string](r.tfRoot, "tables")
	assert.Equal(t, "s3://"+lake+"/lake/tables", tables["warehouse"])
	assert.Equal(t, "arn:aws:s3:::"+lake+"/lake/tables/* arn:aws:s3:::"+lake,
		r.aws("PolicyVersion.Document.Statement[].Resource",
			"iam get-policy-version --version-id v1 --policy-arn "+tables["policy_arn"]))
	assert.Equal(t, "lake/tables/ 1 7 None", r.aws(
		"Rules[?ID=='tables'].[Filter.Prefix,AbortIncompleteMultipartUpload.DaysAfterInitiation,NoncurrentVersionExpiration.NoncurrentDays,Expiration.Days]",
		"s3api get-bucket-lifecycle-configuration --bucket "+lake,
	))

	// moto drops a rule's size filter, so the provider cannot finish applying the rule for cold storage.
	assert.Empty(t, r.aws("Rules[].Transitions[]", "s3api get-bucket-lifecycle-configuration --bucket "+lake))
	r.edit("keep_deleted_objects_days = 7\ntables_prefix = \"lake/tables\"\ncold_after_days = 30")
	assert.Equal(t, []string{"update aws_s3_bucket_lifecycle_configuration.tier"}, r.changes("plan", "-out=plan"))
	planned := strings.Join(strings.Fields(r.run("show", "plan")), " ")
	assert.Regexp(
		t,
		`\+ id = "cold" .*\+ object_size_greater_than = 131072 .*\+ prefix = "tier/" .*\+ days = 30 \+ storage_class = "GLACIER_IR"`,
		planned,
	)
	assert.NotContains(t, planned, "- rule {")
	r.edit("keep_deleted_objects_days = 7\ntables_prefix = \"lake/tables\"")

	// A broker has its new volume before the old one's snapshot begins, which may take hours.
	old := r.brokers()["1"]
	out := r.run("apply", "-auto-approve", `-replace=module.strandline.aws_ebs_volume.data["1"]`)
	assert.Regexp(t, `(?s)aws_volume_attachment.data\["1"\]: Creation complete.*Destroying... \[id=`+old.Volume, out)
	assert.NotEqual(t, old.Instance, r.brokers()["1"].Instance)
	assert.Equal(t, "1", r.aws("length(Snapshots)", "ec2 describe-snapshots --filters Name=volume-id,Values="+old.Volume))
	assert.Regexp(t, `delete += "24h"`, r.run("state", "show", `module.strandline.aws_ebs_volume.data["1"]`))
	r.vars["deletion_protection"] = false
	r.apply()

	assert.Equal(t, "broker-1.strandline.internal:9092", tfOutput[string](r.tfRoot, "bootstrap_servers"))
	// moto cannot create this endpoint.
	assert.Contains(t, r.changes("plan", "-var=ssh_endpoint=true"), "create aws_ec2_instance_connect_endpoint.ssh[0]")
	r.refuses("no route to the internet", "plan", "-var=binary_url=https://localhost/strandline")
	for arguments, message := range map[string]string{
		`name = "other"`:              "cannot change its name",
		`instance_type = "m7i.large"`: "names another build",
		`insecure = true`:             "would open it to everybody",
	} {
		r.edit(arguments)
		r.refuses(message, "plan")
	}
	r.edit(`client_cidrs = ["0.0.0.0/0"]`)
	assert.Contains(t, r.changes("plan"), `create aws_vpc_security_group_ingress_rule.network["0.0.0.0/0-brokers-9094"]`)
	r.edit(`keep_deleted_objects_days = 7
tables_prefix = "lake/tables"
volume = { size_gib = 40 }
volume_kms_key_arn = "arn:aws:kms:us-east-1:123456789012:key/other"`)
	assert.Equal(t, []string{`update aws_ebs_volume.data["1"]`}, r.changes("plan"))

	const key = "arn:aws:kms:us-east-1:123456789012:key/tier"
	r.edit("keep_deleted_objects_days = 7\ntables_prefix = \"lake/tables\"\nbucket_kms_key_arn = \"" + key + `"`)
	assert.ElementsMatch(t, []string{
		"update aws_iam_policy.tables[0]", "update aws_iam_role_policy.tier",
		"update aws_s3_bucket_server_side_encryption_configuration.tier",
		"update aws_iam_role_policy.keys[0]", "update aws_s3_bucket_server_side_encryption_configuration.keys",
	}, r.changes("plan"))
	r.apply()
	assert.Equal(t, "True "+key, r.aws(
		"ServerSideEncryptionConfiguration.Rules[0].[BucketKeyEnabled,ApplyServerSideEncryptionByDefault.KMSMasterKeyID]",
		"s3api get-bucket-encryption --bucket "+lake))

	// The destroy also removes stored keys. The bucket's policy would refuse moto's plain HTTP.
	keys := r.keysBucket()
	r.aws("@", "s3api delete-bucket-policy --bucket "+keys)
	r.aws("@", "s3api put-object --key nodes.json --bucket "+keys)
	r.destroy()
}

func TestAWSExistingVPC(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	if !kit.Isolated(t) {
		return
	}
	r := motoOpen(t, "existing-vpc")
	vpc := r.aws("Vpc.VpcId", "ec2 create-vpc --cidr-block 10.1.0.0/16")
	var subnets []string
	for i, zone := range "abc" {
		subnets = append(subnets, r.aws("Subnet.SubnetId",
			fmt.Sprintf("ec2 create-subnet --vpc-id %s --cidr-block 10.1.%d.0/24 --availability-zone us-east-1%c",
				vpc, i, zone)))
	}
	// has only clients
	r.aws("@", "ec2 create-subnet --cidr-block 10.1.9.0/24 --availability-zone us-east-1a --vpc-id "+vpc)
	r.vars["vpc_id"], r.vars["subnet_ids"], r.vars["client_cidrs"], r.vars["deletion_protection"] = vpc, subnets,
		[]string{"10.1.0.0/16"}, false
	r.vars["s3_endpoint_route_table_ids"] = []string{
		r.aws("RouteTable.RouteTableId", "ec2 create-route-table --vpc-id "+vpc),
	}
	r.refuses("DNS hostnames", "plan")
	r.aws("@", "ec2 modify-vpc-attribute --enable-dns-hostnames --vpc-id "+vpc)
	r.aws("@", "ec2 modify-subnet-attribute --map-public-ip-on-launch --subnet-id "+subnets[0])
	r.refuses("use private subnets", "plan")
	r.aws("@", "ec2 modify-subnet-attribute --no-map-public-ip-on-launch --subnet-id "+subnets[0])
	r.apply()
	r.expectEmptyPlan()
	assert.Equal(t, "us-east-1c", r.brokers()["3"].Zone)
	assert.Contains(
		t,
		r.userData(r.brokers()["3"]),
		"\nclient.zone.networks=us-east-1a=10.1.0.0/24,us-east-1a=10.1.9.0/24,us-east-1b=10.1.1.0/24,us-east-1c=10.1.2.0/24\n",
	)

	// A caller's depends_on postpones the module's data sources, which must replace nothing.
	main := filepath.Join(r.dir, "main.tf")
	text, err := os.ReadFile(main)
	require.NoError(t, err)
	tfWrite(t, main, strings.Replace(string(text), "  source", "depends_on = [terraform_data.first]\nsource", 1)+
		`resource "terraform_data" "first" {}`)
	assert.NotRegexp(t, "replace |delete ", r.changes("plan"))
	tfWrite(t, main, string(text))

	r.destroy()
	assert.Equal(t, "4", r.aws("length(Subnets)", "ec2 describe-subnets --filters Name=vpc-id,Values="+vpc))
}
