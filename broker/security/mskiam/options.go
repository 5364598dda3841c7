package mskiam

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"strandline/internal/jaas"
	"strandline/metadata/config"
)

// defaultSessionName is that of the Java library, so policies that name it still apply. The name
// is part of the principal, which must not change when a connection logs in again.
const defaultSessionName = "aws-msk-iam-auth"

// regionPattern admits no other label of amazonaws.com. With s3, for example, STS's host would be somebody's bucket.
var regionPattern = regexp.MustCompile(`^(aws(-[a-z]+)*-global|[a-z]{2,4}(-[a-z]+)+-\d{1,2})$`)

// options say where the credentials come from. With neither profile nor role, they are those of the SDK's default
// chain.
type options struct {
	profile    string
	noProfiles bool // the default chain leaves out the files in ~/.aws

	role        string
	sessionName string
	externalID  string
	keys        aws.Credentials // assume the role in place of the default chain

	stsRegion string
	fips      bool
}

// parseOptions reads the options of IAMLoginModule. Like Java, it ignores unknown ones.
// It also ignores awsDebugCreds, awsMaxRetries, awsMaxBackOffTimeMs and awsMskRegionProvider, which choose no identity.
func parseOptions(m jaas.Module) (options, error) {
	given := m.Options
	o := options{
		profile:     given["awsProfileName"],
		role:        given["awsRoleArn"],
		sessionName: cmp.Or(given["awsRoleSessionName"], defaultSessionName),
		externalID:  given["awsRoleExternalId"],
		keys: aws.Credentials{
			AccessKeyID:     given["awsRoleAccessKeyId"],
			SecretAccessKey: given["awsRoleSecretAccessKey"],
			SessionToken:    given["awsRoleSessionToken"],
		},
		stsRegion: given["awsStsRegion"],
		fips:      given["awsShouldUseFips"] == "true",
	}
	anyKey := o.keys != aws.Credentials{}
	switch {
	case m.Class != "" && !strings.HasSuffix(m.Class, ".IAMLoginModule"):
		return o, errors.New(Mechanism + " needs the login module software.amazon.msk.auth.iam.IAMLoginModule")
	case anyKey && !o.keys.HasKeys():
		return o, errors.New("give both awsRoleAccessKeyId and awsRoleSecretAccessKey")
	case anyKey && o.role == "":
		return o, errors.New(
			"awsRoleAccessKeyId needs awsRoleArn; to log in with the keys themselves, put them into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
		)
	case cmp.Or(given["awsAddDefaultProviders"], "true") != "true" && o.profile == "" && o.role == "":
		return o, errors.New("awsAddDefaultProviders=false needs awsProfileName or awsRoleArn")
	case o.stsRegion != "" && !regionPattern.MatchString(o.stsRegion): // it becomes part of a host name
		return o, errors.New("awsStsRegion: want a region, such as eu-west-1")
	}
	if o.profile != "" { // Java does not assume the role either while the profile works
		o.role = ""
		o.keys = aws.Credentials{}
	}
	return o, nil
}

// limitedTo returns the options for a mirror, or refuses them.
func (o options) limitedTo(allowed config.MirrorIAM) (options, error) {
	if o.profile != "" {
		return o, errors.New(
			"awsProfileName: brokers open no profile for a mirror; remove the option to log in as the brokers' AWS identity, or use awsRoleArn",
		)
	}
	if o.role != "" && !allowed.AllowsRole(o.role) {
		return o, notListedError(config.MirrorIAMRolesKey, o.role)
	}
	o.noProfiles = true
	return o, nil
}

func notListedError(key, value string) error {
	return fmt.Errorf(
		"%s does not list %.300q, so a mirror may not use it with %s; add it to every broker's configuration, and restart them one at a time",
		key,
		value,
		Mechanism,
	)
}
