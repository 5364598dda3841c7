package mskiam

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/msk"
	"strandline/internal/jaas"
	"strandline/metadata/config"
)

// Nothing here dials a broker, so the hosts are only text.
const (
	host       = "b-1.shop.example"
	withRole   = `awsRoleArn="` + msk.Role + `"`
	roleAndKey = withRole + " awsRoleAccessKeyId=bob awsRoleSecretAccessKey=" + msk.Secret
)

var allowed = &config.MirrorIAM{Hosts: []string{"*.shop.example"}, Roles: []string{msk.Role}}

// newAccount gives this process the keys of a user, and profiles with the keys of others.
func newAccount(t *testing.T, user string) *msk.Account {
	a := msk.NewAccount(t, "ann", "bob", "eve")
	for _, variable := range a.Env(user) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	writeProfiles(t, a, "eve")
	return a
}

func writeProfiles(t *testing.T, a *msk.Account, defaultUser string) {
	keys := "\naws_secret_access_key=" + msk.Secret + "\naws_access_key_id="
	text := "[default]" + keys + defaultUser + "\n[shop]" + keys +
		"bob\n[chained]\nsource_profile=shop\nrole_arn=" + msk.Role +
		"\n[broken]\ncredential_process=echo " + msk.Secret + "\n"
	require.NoError(t, os.WriteFile(a.ProfileFile, []byte(text), 0o600))
}

func newLogin(t *testing.T, options string, allowed *config.MirrorIAM) (*Login, error) {
	modules, err := jaas.Parse("software.amazon.msk.auth.iam.IAMLoginModule required " + options + ";")
	require.NoError(t, err)
	return New(modules[0], allowed)
}

func principal(t *testing.T, a *msk.Account, l *Login, host string) (string, error) {
	_, message, err := l.Authenticate(t.Context(), host+":9098")
	if err != nil {
		return "", err
	}
	return a.Principal(host, message)
}

func TestOptionsChooseTheIdentity(t *testing.T) {
	const asRole = msk.Role + "/aws-msk-iam-auth"
	for _, c := range []struct {
		user, options string
		allowed       *config.MirrorIAM
		want, refusal string
	}{
		{user: "ann", want: "ann"},
		{user: "ann", options: `awsDebugCreds=true awsMaxRetries="7" awsStsRegion="us-west-2"`, want: "ann"},
		{want: "eve"},
		{user: "ann", options: "awsProfileName=shop", want: "bob"},
		{options: "awsProfileName=shop " + withRole, want: "bob"},
		{options: "awsProfileName=chained", want: asRole},
		{user: "ann", options: withRole + " awsAddDefaultProviders=false", want: asRole},
		{user: "unknown", options: roleAndKey + " awsRoleSessionName=copy", want: msk.Role + "/copy"},
		{
			user: "ann", options: `awsRoleArn="` + msk.PartnerRole + `" awsRoleExternalId=` + msk.ExternalID,
			want: msk.PartnerRole + "/aws-msk-iam-auth",
		},

		{user: "ann", options: `awsRoleArn="` + msk.PartnerRole + `"`, refusal: `"AccessDenied"; the role must trust`},
		{user: "ann", options: roleAndKey + "x", refusal: "check the secret access key"},
		{user: "ann", options: roleAndKey + " awsRoleSessionToken=" + msk.Secret, refusal: "InvalidClientTokenId"},
		{user: "ann", options: withRole + " awsStsRegion=us-west-2", refusal: "SignatureDoesNotMatch"},
		{user: "ann", options: withRole + ` awsStsRegion="a.example/"`, refusal: "want a region"},
		{user: "ann", options: "awsProfileName=absent", refusal: `the profile "absent" does not exist`},
		{user: "ann", options: "awsProfileName=broken", refusal: "credential_process failed"},
		{user: "ann", options: withRole + " awsRoleSecretAccessKey=" + msk.Secret, refusal: "give both"},
		{user: "ann", options: strings.TrimPrefix(roleAndKey, withRole), refusal: "needs awsRoleArn"},
		{user: "ann", options: "awsAddDefaultProviders=false", refusal: "needs awsProfileName or awsRoleArn"},

		{user: "ann", allowed: allowed, want: "ann"},
		{user: "ann", options: withRole, allowed: allowed, want: asRole},
		{options: roleAndKey, allowed: allowed, want: asRole},
		{allowed: allowed, refusal: "from the broker's environment"},
		{options: withRole, allowed: allowed, refusal: "from the broker's environment"},
		{user: "ann", options: "awsProfileName=shop", allowed: allowed, refusal: "brokers open no profile"},
		{user: "ann", options: `awsRoleArn="` + msk.PartnerRole + `"`, allowed: allowed, refusal: config.MirrorIAMRolesKey},
		{user: "ann", allowed: &config.MirrorIAM{}, refusal: config.MirrorIAMHostsKey},
		{
			user: "ann", options: roleAndKey, allowed: &config.MirrorIAM{Roles: allowed.Roles},
			refusal: config.MirrorIAMHostsKey,
		},
	} {
		a := newAccount(t, c.user)
		var got string
		l, err := newLogin(t, c.options, c.allowed)
		if err == nil {
			got, err = principal(t, a, l, host)
		}
		if c.refusal == "" {
			require.NoError(t, err, "%+v", c)
			require.Equal(t, c.want, got, "%+v", c)
			continue
		}
		require.ErrorContains(t, err, c.refusal, "%+v", c)
		require.NotContains(t, err.Error(), msk.Secret)
		require.NotErrorAs(t, err, new(TemporaryError))
		require.Zero(t, a.Issued(), "%+v", c)
	}
}

func TestAMirrorIgnoresTheBrokersProfile(t *testing.T) {
	a := newAccount(t, "")
	t.Setenv("AWS_PROFILE", "shop")
	l, err := newLogin(t, "", allowed)
	require.NoError(t, err)
	_, err = principal(t, a, l, host)
	require.ErrorContains(t, err, "the broker runs with AWS_PROFILE")
}

func TestTheSignatureNamesHostAndRegion(t *testing.T) {
	a := newAccount(t, "ann")
	l, err := newLogin(t, "", nil)
	require.NoError(t, err)
	_, message, err := l.Authenticate(t.Context(), host+":9098")
	require.NoError(t, err)
	_, err = a.Principal("b-2.shop.example", []byte(strings.ReplaceAll(string(message), "b-1", "b-2")))
	require.ErrorContains(t, err, "SignatureDoesNotMatch")

	t.Setenv("AWS_REGION", "us-west-2")
	_, err = principal(t, a, l, host)
	require.ErrorContains(t, err, "SignatureDoesNotMatch")
	_, err = principal(t, a, l, "b-1.shop.abc123.c2.kafka."+msk.Region+".amazonaws.com")
	require.NoError(t, err, "the host's region comes first")

	t.Setenv("AWS_REGION", "")
	_, err = principal(t, a, l, host)
	require.ErrorContains(t, err, "set AWS_REGION")
}

func TestCredentialsAreRenewedForTheSamePrincipal(t *testing.T) {
	a := newAccount(t, "")
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte(msk.WebToken), 0o600))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	t.Setenv("AWS_ROLE_ARN", msk.Role)
	l, err := newLogin(t, "", allowed)
	require.NoError(t, err)
	logIn := func(wantIssued int) {
		t.Helper()
		got, err := principal(t, a, l, host)
		require.NoError(t, err)
		require.Equal(t, msk.Role+"/aws-msk-iam-auth", got)
		require.Equal(t, wantIssued, a.Issued())
	}
	a.SetLifetime(renewBefore - time.Second)
	logIn(1)
	logIn(2)

	a.SetDown(true)
	_, err = principal(t, a, l, host)
	require.ErrorAs(t, err, new(TemporaryError))
	a.SetDown(false)

	a.SetLifetime(time.Hour)
	logIn(3)
	logIn(3)
}

func TestRotatedKeysOfAProfileAreRead(t *testing.T) {
	a := newAccount(t, "")
	synctest.Test(t, func(t *testing.T) {
		l, err := newLogin(t, "", nil)
		require.NoError(t, err)
		for _, user := range []string{"eve", "ann"} {
			writeProfiles(t, a, user)
			time.Sleep(rereadEvery + time.Second)
			got, err := principal(t, a, l, host)
			require.NoError(t, err)
			require.Equal(t, user, got)
		}
	})
}

func TestACallerThatStopsWaitingMayTryAgain(t *testing.T) {
	a := newAccount(t, "ann")
	l, err := newLogin(t, withRole, nil)
	require.NoError(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err = l.Authenticate(ended, host+":9098"); err != nil { // the fetch can win the race
		require.ErrorAs(t, err, new(TemporaryError))
		require.False(t, errors.Is(err, context.Canceled), "kgo would try no other broker")
	}
	_, err = principal(t, a, l, host)
	require.NoError(t, err)
	require.Equal(t, 1, a.Issued())
}

func TestAnAddressCannotPassForAListedName(t *testing.T) {
	newAccount(t, "ann")
	l, err := newLogin(t, "", &config.MirrorIAM{Hosts: []string{"*.shop.example", "::1"}})
	require.NoError(t, err)
	_, _, err = l.Authenticate(t.Context(), "[::1%b.shop.example]:9098")
	require.ErrorContains(t, err, config.MirrorIAMHostsKey)
	require.True(t, l.mayUse("::1"))
}

func TestOnlyARegionNamesTheHostOfSTS(t *testing.T) {
	for region, valid := range map[string]bool{
		"eu-west-1":      true,
		"us-gov-east-1":  true,
		"eusc-de-east-1": true,
		"aws-global":     true,
		"s3":             false,
		"s3-us-west-2":   false,
		"s3-external-1":  false,
	} {
		_, err := newLogin(t, "awsStsRegion="+region, allowed)
		require.Equal(t, valid, err == nil, region)
	}
}

func TestRegionIsThatOfTheSignature(t *testing.T) {
	newAccount(t, "ann")
	t.Setenv("AWS_REGION", "eu-north-1")
	l, err := newLogin(t, "", nil)
	require.NoError(t, err)
	_, message, err := l.Authenticate(t.Context(), host+":9098")
	require.NoError(t, err)
	require.Equal(t, "eu-north-1", Region(message))
	require.Empty(t, Region(nil))
}
