package s3

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"strandline/tiering/objstore/httpstore"
)

// rereadInterval is how often requests look for renewed keys.
const rereadInterval = 5 * time.Second

// renewingCredentials is the SDK's default chain, built again whenever the keys in AWS's files change. The SDK reads
// those files only once. It renews all other kinds of credentials by itself.
type renewingCredentials struct {
	options []func(*awsconfig.LoadOptions) error
	chain   atomic.Pointer[aws.CredentialsProvider]

	reading sync.Mutex // nobody waits for it, so a file that hangs holds up only one request
	readAt  time.Time
	keys    aws.Credentials // what the files held when the chain was last built again
}

func newRenewingCredentials(first aws.Config, options []func(*awsconfig.LoadOptions) error) *renewingCredentials {
	r := &renewingCredentials{options: options, readAt: time.Now()}
	r.chain.Store(&first.Credentials)
	return r
}

// Retrieve implements aws.CredentialsProvider. It fails with an httpstore.CredentialsError, because the SDK's own error
// has a status that looks like the store's.
func (r *renewingCredentials) Retrieve(ctx context.Context) (aws.Credentials, error) {
	if r.reading.TryLock() {
		r.rereadIfDue(ctx)
		r.reading.Unlock()
	}
	keys, err := (*r.chain.Load()).Retrieve(ctx)
	if err != nil {
		answer := errorResponseOf(err)
		return keys, httpstore.CredentialsError{Status: answer.Status, Code: answer.Code, Cause: err}
	}
	return keys, nil
}

// rereadIfDue keeps the chain if the files have no usable keys, as while another program rewrites them.
func (r *renewingCredentials) rereadIfDue(ctx context.Context) {
	if time.Since(r.readAt) < rereadInterval {
		return
	}
	r.readAt = time.Now()
	keys := keysInFiles(ctx)
	if !keys.HasKeys() || keys == r.keys {
		return
	}
	cfg, err := awsconfig.LoadDefaultConfig(ctx, r.options...)
	if err != nil || keysInFiles(ctx) != keys { // the files may have changed again meanwhile
		return
	}
	r.keys = keys
	r.chain.Store(&cfg.Credentials)
}

// keysInFiles returns the keys of the selected profile, or those with which it assumes a role. A failure gives none.
func keysInFiles(ctx context.Context) aws.Credentials {
	env, err := awsconfig.NewEnvConfig()
	if err != nil {
		return aws.Credentials{}
	}
	name := cmp.Or(env.SharedConfigProfile, awsconfig.DefaultSharedConfigProfile)
	profile, err := awsconfig.LoadSharedConfigProfile(ctx, name, func(o *awsconfig.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{cmp.Or(env.SharedConfigFile, awsconfig.DefaultSharedConfigFilename())}
		o.CredentialsFiles = []string{cmp.Or(env.SharedCredentialsFile, awsconfig.DefaultSharedCredentialsFilename())}
	})
	if err != nil {
		return aws.Credentials{}
	}
	for profile.Source != nil {
		profile = *profile.Source
	}
	return profile.Credentials
}
