//go:build deploy && moto

package deploy

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// awsRig gives life to what Terraform has created in moto. Each instance becomes a machine that runs its user data, and
// each volume a loop device. MinIO stands in for S3, and a user with the role's policies for the role.
type awsRig struct {
	motoRoot
	rack    *machineRack
	job     *policyJob
	brokers map[string]*awsInstance // by node id
	disks   map[string]string       // by volume id
	users   map[string]string       // by the text of their policies
	home    string
	applied chan chan struct{}
}

type awsInstance struct {
	*machine
	id      string
	console string // what the user data has printed
}

// awsRigTerraform is the terraform of the rig's shell. An apply ends once the machines have followed it.
const awsRigTerraform = `#!/bin/bash
'%s' "$@" || exit
[[ $1 != apply && $1 != destroy ]] || curl -fsS --noproxy '*' http://%s
`

func newAWSRig(r motoRoot) *awsRig {
	t := r.t
	rack, store := machineNewRack(t), kit.StartMinIO(t, "releases")
	for n := int32(4); n <= 5; n++ {
		site := rack.network.Site(n)
		rack.sites[fmt.Sprint(n)] = site
		rack.hosts += fmt.Sprintf("%s broker-%d.strandline.internal\n", site.Admin, n)
	}
	rig := &awsRig{
		motoRoot: r, rack: rack, job: policyNewJob(t, store, rack.outside, "tier/"), home: t.TempDir(),
		brokers: map[string]*awsInstance{}, disks: map[string]string{}, users: map[string]string{},
		applied: make(chan chan struct{}),
	}
	rig.upload("1", kit.Binary(t))
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		followed := make(chan struct{})
		rig.applied <- followed
		<-followed
	})}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	tfWrite(t, rig.home+"/hosts", rack.hosts)
	boxShell(t, rig.home, `mkdir bin; echo "$1" >bin/terraform; chmod +x bin/terraform
		ln -s "$2" bin/strandline; ln -s "$3" bin/aws`,
		fmt.Sprintf(awsRigTerraform, r.program, ln.Addr()), kit.Binary(t), machineAWS(t))
	return rig
}

// upload stores a binary, and makes it the example's.
func (r *awsRig) upload(folder, binary string) {
	key := folder + "/strandline_linux_arm64"
	_, err := r.job.store.Client().FPutObject(r.t.Context(), "releases", key, binary, minio.PutObjectOptions{})
	require.NoError(r.t, err)
	r.aws("@", "s3api put-object --bucket releases --key "+key)
	r.vars["binary_url"], r.vars["binary_sha256"] = "s3://releases/"+key, machineSum(r.t, binary)
}

// shell runs a script in the example's folder, as an administrator with a route to the brokers. The script's S3 is MinIO.
func (r *awsRig) shell(script string) (out string, err error) {
	cmd := r.command("unshare", "--mount", "bash", "-euc", `mount --bind "$0" /etc/hosts`+"\n"+script, r.home+"/hosts")
	cmd.Env = append(slices.Clone(cmd.Env), "PATH="+r.home+"/bin:"+os.Getenv("PATH"), "TF=terraform", "WAIT_SECONDS=300",
		"AWS_ENDPOINT_URL_S3=http://"+r.job.store.Addr, "AWS_ACCESS_KEY_ID="+kit.MinIOUser,
		"AWS_SECRET_ACCESS_KEY="+kit.MinIOPassword, "TF_CLI_ARGS_apply=-auto-approve -parallelism=30")
	done := make(chan struct{})
	go func() {
		out, err = tfCapture(cmd)
		close(done)
	}()
	for {
		select {
		case followed := <-r.applied:
			r.follow()
			close(followed)
		case <-done:
			return out, err
		}
	}
}

func (r *awsRig) sh(script string) string {
	r.t.Helper()
	out, err := r.shell(script)
	require.NoError(r.t, err, "%s\n%s", script, out[max(0, len(out)-6000):])
	return out
}

// awsResource has those attributes in the state that the rig needs.
type awsResource struct {
	Key        any `json:"index_key"`
	Attributes struct {
		ID, Bucket, Policy string
		UserData           string `json:"user_data"`
		VolumeID           string `json:"volume_id"`
		InstanceID         string `json:"instance_id"`
	}
}

// resources returns the state's resources by type.
func (r *awsRig) resources() map[string][]awsResource {
	text, err := os.ReadFile(filepath.Join(r.dir, "terraform.tfstate"))
	require.NoError(r.t, err)
	var state struct {
		Resources []struct {
			Type      string
			Instances []awsResource
		}
	}
	require.NoError(r.t, json.Unmarshal(text, &state))
	byType := map[string][]awsResource{}
	for _, resource := range state.Resources {
		byType[resource.Type] = append(byType[resource.Type], resource.Instances...)
	}
	return byType
}

// follow shuts down the machines whose instances are gone, and boots those of the new instances all at once.
func (r *awsRig) follow() {
	state := r.resources()
	r.copyBuckets(state)
	scripts, volumes := map[string]string{}, map[string]string{}
	for _, instance := range state["aws_instance"] {
		scripts[instance.Attributes.ID] = instance.Attributes.UserData
	}
	for _, attachment := range state["aws_volume_attachment"] {
		volumes[attachment.Attributes.InstanceID] = attachment.Attributes.VolumeID
	}
	for node, b := range r.brokers {
		if volumes[b.id] == "" {
			b.shutDown()
			delete(r.brokers, node)
		}
	}
	var booting sync.WaitGroup
	var fresh []*awsInstance
	for _, attachment := range state["aws_volume_attachment"] {
		node, id := attachment.Key.(string), attachment.Attributes.InstanceID
		if r.brokers[node] == nil {
			r.brokers[node] = r.launch(node, id, volumes[id], r.role(state))
			fresh = append(fresh, r.brokers[node])
		}
	}
	failures := make([]error, len(fresh))
	for i, b := range fresh {
		booting.Go(func() {
			b.console, failures[i] = tfCapture(b.command(scripts[b.id], "sh", "-c", "timeout 700 bash 2>&1"))
		})
	}
	booting.Wait()
	for i, b := range fresh {
		r.t.Logf("%s has run %d bytes of user data:\n%s", b.id, len(scripts[b.id]), b.console)
		if failures[i] == nil {
			b.start()
		}
		if strings.Contains(scripts[b.id], "\nsecurity_port='9094'") {
			b.env = append(b.env, "STRANDLINE_COMMAND_CONFIG=/etc/strandline/client.properties")
		}
	}
}

func (r *awsRig) copyBuckets(state map[string][]awsResource) {
	client, ctx := r.job.store.Client(), r.t.Context()
	for _, bucket := range state["aws_s3_bucket"] {
		exists, err := client.BucketExists(ctx, bucket.Attributes.Bucket)
		require.NoError(r.t, err)
		if !exists {
			require.NoError(r.t, client.MakeBucket(ctx, bucket.Attributes.Bucket, minio.MakeBucketOptions{}))
		}
	}
	for _, versioning := range state["aws_s3_bucket_versioning"] {
		require.NoError(r.t, client.EnableVersioning(ctx, versioning.Attributes.Bucket))
	}
}

// role returns a MinIO user with the role's present policies.
func (r *awsRig) role(state map[string][]awsResource) string {
	var policies []string
	for _, policy := range state["aws_iam_role_policy"] {
		policies = append(policies, policy.Attributes.Policy)
	}
	all := strings.Join(policies, "")
	if r.users[all] == "" {
		r.users[all] = policyUser(r.t, r.job.store, policies...)
	}
	return r.users[all]
}

func (r *awsRig) launch(node, id, volume, user string) *awsInstance {
	if r.disks[volume] == "" {
		r.disks[volume] = machineDisk(r.t, 2<<30)
	}
	m := r.rack.machine(node, user)
	m.sh(`rm -r /etc/strandline; ln -sf "$1" /usr/bin/aws`, machineAWS(r.t))
	m.env = append(m.env, "AWS_ENDPOINT_URL="+r.job.endpoint, "AWS_ACCESS_KEY_ID="+user,
		"AWS_SECRET_ACCESS_KEY="+policySecret)
	m.attach(r.disks[volume], "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_"+strings.ReplaceAll(volume, "-", ""))
	return &awsInstance{machine: m, id: id}
}

func (b *awsInstance) shutDown() {
	if b.broker != nil {
		_ = b.broker.Process.Signal(os.Interrupt) // it may have exited
		_ = b.broker.Wait()
	}
	b.sh("! mountpoint -q /var/lib/strandline || umount /var/lib/strandline; rm -f /usr/bin/strandline")
}

// awaitHealth requires that every instance has started its broker.
func (r *awsRig) awaitHealth(voters int) string {
	r.t.Helper()
	for _, b := range r.brokers {
		require.NotNil(r.t, b.broker, b.console)
	}
	return r.brokers["1"].awaitHealth(voters)
}
