package mskiam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"
)

const (
	// renewBefore is how long before their expiry credentials are replaced, so that no session begins with its end near.
	renewBefore = 5 * time.Minute
	// rereadEvery applies to keys without a known expiry. Another program may rotate them in a profile.
	rereadEvery = time.Minute
	// roleDuration is the longest session that every role allows.
	roleDuration = time.Hour

	// requestTimeout includes the lookup, in which a silent name server takes 5 s.
	requestTimeout = 10 * time.Second
	// fetchTimeout leaves time for a credential_process that asks its user.
	fetchTimeout = time.Minute
)

// fetchError says why there are no credentials.
type fetchError struct{ error }

// cachedCredentials returns a source of credentials that does nothing before its first use.
//
// An instance's keys stay in use while fetch fails. The SDK reports them as valid for an hour at most, although they
// last longer.
func (o options) cachedCredentials(fetch func(context.Context) (aws.Credentials, error)) *aws.CredentialsCache {
	var last aws.Credentials // the cache calls its provider once at a time
	provider := aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		found, err := fetch(ctx)
		if err == nil {
			last = found
		} else if last.Source != ec2rolecreds.ProviderName {
			return found, fetchError{o.explain(err)}
		}
		found = last
		if err != nil || !found.CanExpire {
			found.CanExpire = true
			found.Expires = time.Now().Add(rereadEvery + renewBefore)
		}
		return found, nil
	})
	return aws.NewCredentialsCache(provider, func(c *aws.CredentialsCacheOptions) { c.ExpiryWindow = renewBefore })
}

// fetch reads the SDK's configuration afresh, and gets credentials with it.
func (o options) fetch(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	cfg, err := awsconfig.LoadDefaultConfig(ctx, o.configure)
	if err != nil {
		return aws.Credentials{}, err
	}
	if o.role == "" {
		return cfg.Credentials.Retrieve(ctx)
	}
	return stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), o.role, func(r *stscreds.AssumeRoleOptions) {
		r.RoleSessionName = o.sessionName
		r.Duration = roleDuration
		if o.externalID != "" {
			r.ExternalID = &o.externalID
		}
	}).Retrieve(ctx)
}

func (o options) configure(l *awsconfig.LoadOptions) error {
	l.SharedConfigProfile = o.profile
	if o.noProfiles {
		l.SharedConfigFiles = []string{}
		l.SharedCredentialsFiles = []string{}
	}
	if o.keys.HasKeys() {
		l.Credentials = credentials.StaticCredentialsProvider{Value: o.keys}
	}
	l.Region = o.stsRegion
	l.DefaultRegion = "aws-global"
	if o.fips {
		l.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
	}
	// The SDK would give each session of a profile's role or a web identity a new name.
	l.AssumeRoleCredentialOptions = func(r *stscreds.AssumeRoleOptions) {
		r.RoleSessionName = cmp.Or(r.RoleSessionName, o.sessionName)
	}
	l.WebIdentityRoleCredentialOptions = func(r *stscreds.WebIdentityRoleOptions) {
		r.RoleSessionName = cmp.Or(r.RoleSessionName, o.sessionName)
	}
	// Callers repeat their work anyway, and must learn soon why it fails.
	l.HTTPClient = awshttp.NewBuildableClient().WithTimeout(requestTimeout)
	l.Retryer = func() aws.Retryer {
		return retry.NewStandard(func(s *retry.StandardOptions) {
			s.MaxAttempts = 2
			s.MaxBackoff = 200 * time.Millisecond
		})
	}
	l.Logger = logging.Nop{}
	return nil
}

// remedies are those for the error codes of STS.
var remedies = map[string]string{
	"AccessDenied":          "the role must trust the caller, with its external id if it has one, and the caller needs sts:AssumeRole",
	"ExpiredToken":          "the session token has expired; give new keys",
	"InvalidClientTokenId":  "check the access key id and the session token",
	"SignatureDoesNotMatch": "check the secret access key and the clock",
}

// explain words a failure of fetch. The result wraps nothing, so it holds no secret and no timeout.
func (o options) explain(err error) error {
	what := "no AWS credentials"
	if o.role != "" {
		what += fmt.Sprintf(" for the role %.300q", o.role)
	}
	if missing, ok := errors.AsType[awsconfig.SharedConfigProfileNotExistError](err); ok {
		if o.noProfiles {
			return fmt.Errorf(
				"%s: the broker runs with AWS_PROFILE, but opens no profile for a mirror; give it a role of its machine or pod, or AWS_ACCESS_KEY_ID, instead",
				what,
			)
		}
		return fmt.Errorf("%s: the profile %q does not exist; see `aws configure list-profiles`", what, missing.Profile)
	}
	if errors.As(err, new(*processcreds.ProviderError)) { // its text would quote the program's output
		return fmt.Errorf("%s: the profile's credential_process failed, or printed no valid credentials", what)
	}
	if refused, ok := errors.AsType[smithy.APIError](err); ok { // its text could quote the signed request
		return fmt.Errorf("%s: AWS answered %.100q; %s",
			what, refused.ErrorCode(), cmp.Or(remedies[refused.ErrorCode()], "see AWS's documentation of that code"))
	}
	where := "the environment, a profile, or the role of the machine or pod"
	if o.noProfiles {
		where = "the broker's environment, or the role of its machine or pod"
	}
	return fmt.Errorf("%s from %s: %.500s", what, where, err.Error())
}
