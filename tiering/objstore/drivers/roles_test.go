package drivers_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google/externalaccount"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/azure"
	"strandline/tiering/objstore/gcs"
	"strandline/tiering/objstore/httpstore"
	"strandline/tiering/objstore/minio"
	"strandline/tiering/objstore/s3"
)

// refusal is an issuer's answer to a request for credentials.
type refusal struct {
	status int // 0 ends the connection without an answer
	code   string
	passes bool
}

// issuer imitates the services that give a machine its credentials. Without a refusal, it gives those of AWS.
type issuer struct {
	*httptest.Server
	refusal atomic.Pointer[refusal]
	expiry  atomic.Pointer[time.Time] // of the credentials
	// sessions counts those of STS. A session's token is its number.
	sessions atomic.Int32
}

func startIssuer(t *testing.T) *issuer {
	i := &issuer{}
	i.expiry.Store(new(time.Now().AddDate(1, 0, 0)))
	i.Server = httptest.NewServer(i)
	t.Cleanup(i.Close)
	return i
}

func (i *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const namespace = `xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`
	expiry := i.expiry.Load().UTC().Format(time.RFC3339)
	switch refused := i.refusal.Load(); {
	case r.URL.Path == "/latest/api/token": // an instance without a role has this too
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
		fmt.Fprint(w, "session")
	case refused != nil && refused.status == 0:
		panic(http.ErrAbortHandler)
	case refused != nil:
		w.WriteHeader(refused.status)
		if refused.code != "" {
			fmt.Fprintf(w, `<ErrorResponse %s><Error><Code>%s</Code></Error></ErrorResponse>`, namespace, refused.code)
		}
	case r.URL.Path == "/latest/meta-data/iam/security-credentials/":
		fmt.Fprint(w, "brokers")
	case r.Method == http.MethodPost:
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse %s><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>%d</SessionToken>
			<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			namespace, i.sessions.Add(1), expiry)
	default:
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"role","SecretAccessKey":"s","Token":"t","Expiration":%q}`, expiry)
	}
}

// loopbackOnly keeps a library that ignores a test's endpoint from reaching a real service.
type loopbackOnly struct{}

func (loopbackOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() != "127.0.0.1" {
		return nil, errors.New("a request for another host: " + r.URL.Host)
	}
	return http.DefaultTransport.RoundTrip(r)
}

// useAWSIssuer hides the machine's own AWS settings, and points every source of a role at the issuer.
func useAWSIssuer(t *testing.T, i *issuer) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "MINIO_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", i.URL)
	t.Setenv("AWS_ENDPOINT_URL_STS", i.URL)
}

// useAWSProfile makes the default profile assume a role. source says with what.
func useAWSProfile(t *testing.T, source string) {
	name := filepath.Join(t.TempDir(), "config")
	profile := "[default]\nrole_arn=arn:aws:iam::123456789012:role/brokers\n" + source
	require.NoError(t, os.WriteFile(name, []byte(profile), 0o600))
	t.Setenv("AWS_CONFIG_FILE", name)
}

func tokenFile(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(name, []byte("token"), 0o600))
	return name
}

// requireRefusalsAreNamed checks that reads, listings and deletions blame the credentials, and not an object.
func requireRefusalsAreNamed(t *testing.T, s objstore.Store, i *issuer, refusals ...refusal) {
	t.Helper()
	for _, r := range refusals {
		i.refusal.Store(&r)
		_, get := s.Get(t.Context(), "k", 0, 1)
		_, head := s.Head(t.Context(), "k")
		var list error
		for _, err := range s.List(t.Context(), "", "") {
			list = cmp.Or(list, err)
		}
		for _, err := range []error{get, head, list, s.Delete(t.Context(), "k"), s.Delete(t.Context(), "k", "l")} {
			require.Error(t, err, r)
			require.NotErrorIs(t, err, objstore.ErrNotFound, r)
			require.Equal(t, r.passes, objstore.IsRetriable(err), "%v: %v", r, err)
			require.Equal(t, !r.passes, errors.Is(err, objstore.ErrNoCredentials), "%v: %v", r, err)
			require.Contains(t, objstore.Summary(err), "credentials", r)
			require.NotContains(t, err.Error(), "s3:GetObject", r)
		}
	}
	i.refusal.Store(nil)
}

var s3DriversByName = map[string]func(context.Context, httpstore.Config) (objstore.Store, error){
	"aws":   func(ctx context.Context, c httpstore.Config) (objstore.Store, error) { return s3.Open(ctx, c) },
	"minio": func(ctx context.Context, c httpstore.Config) (objstore.Store, error) { return minio.Open(ctx, c) },
}

// openEmptyBucket opens a store without objects, which admits only the role's keys.
func openEmptyBucket(t *testing.T, driver string) objstore.Store {
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=role/") {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>AccessDenied</Code></Error>")
			return
		}
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
	}))
	t.Cleanup(bucket.Close)
	cfg := httpstore.Config{Bucket: "logs", Endpoint: bucket.URL, PathStyle: true, Transport: loopbackOnly{}}
	s, err := s3DriversByName[driver](t.Context(), cfg)
	require.NoError(t, err)
	return s
}

func TestAMissingOrRefusedAWSRoleIsNoMissingObject(t *testing.T) {
	for driver := range s3DriversByName {
		for _, source := range []string{"instance", "container", "web identity"} {
			t.Run(driver+"/"+source, func(t *testing.T) {
				i := startIssuer(t)
				useAWSIssuer(t, i)
				refusals := []refusal{{404, "", false}, {403, "AccessDenied", false}, {429, "", true}, {503, "", true}}
				switch source {
				case "container":
					t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", i.URL+"/container")
					refusals = append(refusals, refusal{passes: true})
				case "web identity":
					t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile(t))
					t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/brokers")
					refusals = append(refusals, refusal{400, "ExpiredTokenException", false},
						refusal{400, "Throttling", true}, refusal{400, "IDPCommunicationError", true}, refusal{passes: true})
				}
				s := openEmptyBucket(t, driver)
				requireRefusalsAreNamed(t, s, i, refusals...)

				// The remedy needs no restart, and the role's keys are then kept.
				for range 2 {
					_, err := s.Get(t.Context(), "k", 0, 1)
					require.ErrorIs(t, err, objstore.ErrNotFound)
					i.refusal.Store(&refusals[0])
				}
			})
		}
	}
}

// No variable names this issuer, so only the earlier keys show that it exists.
func TestAnUnansweredRenewalIsNoMissingRole(t *testing.T) {
	for driver := range s3DriversByName {
		i := startIssuer(t)
		useAWSIssuer(t, i)
		useAWSProfile(t, "web_identity_token_file="+tokenFile(t))
		i.expiry.Store(new(time.Now().Add(-time.Hour))) // so each request renews
		s := openEmptyBucket(t, driver)
		_, err := s.Get(t.Context(), "k", 0, 1)
		require.ErrorIs(t, err, objstore.ErrNotFound, driver)
		requireRefusalsAreNamed(t, s, i, refusal{passes: true})
	}
}

func TestKeysOutlastTheirIssuerUntilShortlyBeforeTheyExpire(t *testing.T) {
	for driver := range s3DriversByName {
		i := startIssuer(t)
		useAWSIssuer(t, i)
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile(t))
		t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/brokers")
		i.expiry.Store(new(time.Now().Add(httpstore.RenewalLead))) // due for renewal
		s := openEmptyBucket(t, driver)
		for range 2 {
			_, err := s.Get(t.Context(), "k", 0, 1)
			require.ErrorIs(t, err, objstore.ErrNotFound, driver)
			i.refusal.Store(&refusal{})
		}
	}
}

// A revoked session gets AccessDenied, and that of a role which was made anew gets one of the others.
func TestASessionThatTheStoreRejectsIsReplaced(t *testing.T) {
	rejections := map[string]int{"AccessDenied": 403, "InvalidAccessKeyId": 403, "InvalidToken": 400, "ExpiredToken": 400}
	for driver, open := range s3DriversByName {
		for code, status := range rejections {
			t.Run(driver+"/"+code, func(t *testing.T) {
				useAWSIssuer(t, startIssuer(t))
				t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile(t))
				t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/brokers")
				bucket := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
					if r.Header.Get("X-Amz-Security-Token") == "1" {
						answer(status, code)(w, r)
						return
					}
					answer(http.StatusNotFound, "NoSuchKey")(w, r)
				})
				s, err := open(t.Context(), httpstore.Config{Bucket: "logs", Region: "eu-west-1", Transport: bucket})
				require.NoError(t, err)

				_, err = s.Get(t.Context(), "k", 0, 1)
				require.ErrorIs(t, err, objstore.ErrAccess)
				require.NotContains(t, err.Error(), "remote.store.access.key.id")
				require.Eventually(t, func() bool {
					_, err := s.Get(t.Context(), "k", 0, 1)
					return errors.Is(err, objstore.ErrNotFound)
				}, time.Minute, time.Millisecond)
			})
		}
	}
}

func TestExpiredKeysAreAFaultOfTheCredentials(t *testing.T) {
	eachDriver(t, func(t *testing.T, d driver) {
		cfg, _ := stub(t, answer(http.StatusBadRequest, "ExpiredToken"))
		_, err := d.open(t, cfg).Get(t.Context(), "k", 0, 1)
		require.True(t, objstore.IsCredentialsFault(err), err)
	})
}

func TestADisabledMetadataServiceGivesNoRole(t *testing.T) {
	useAWSIssuer(t, startIssuer(t))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	for driver := range s3DriversByName {
		_, err := openEmptyBucket(t, driver).Head(t.Context(), "k")
		require.ErrorIs(t, err, objstore.ErrNoCredentials, driver)
	}
}

func TestTheMinioDriverSignsWithARolesKeysAndToken(t *testing.T) {
	useAWSIssuer(t, startIssuer(t))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", tokenFile(t))
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/brokers")
	var signed *http.Request
	aws := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		signed = r
		w.WriteHeader(http.StatusNotFound)
	})
	s, err := minio.Open(t.Context(), httpstore.Config{Bucket: "logs", Transport: aws})
	require.NoError(t, err)
	_, err = s.Head(t.Context(), "k")
	require.NotNil(t, signed, err)
	require.Contains(t, signed.Header.Get("Authorization"), "Credential=role/")
	require.Equal(t, "1", signed.Header.Get("X-Amz-Security-Token"))
}

func TestTheMinioDriverAssumesARoleWithoutARegion(t *testing.T) {
	var signature atomic.Value
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(sts.Close)
	useAWSIssuer(t, &issuer{Server: sts})
	useAWSProfile(t, "source_profile=base\n[profile base]\naws_access_key_id=a\naws_secret_access_key=s")
	s, err := minio.Open(t.Context(), unaskedStore(t, "logs"))
	require.NoError(t, err)
	_, err = s.Head(t.Context(), "k")
	require.ErrorIs(t, err, objstore.ErrNoCredentials)
	require.Contains(t, signature.Load(), "/us-east-1/sts/")
}

func TestKeysInTheEnvironmentComeBeforeARole(t *testing.T) {
	i := startIssuer(t)
	i.refusal.Store(&refusal{status: 404})
	useAWSIssuer(t, i)
	t.Setenv("AWS_ACCESS_KEY_ID", "role")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	for driver := range s3DriversByName {
		_, err := openEmptyBucket(t, driver).Head(t.Context(), "k")
		require.ErrorIs(t, err, objstore.ErrNotFound, driver)
	}
}

// unaskedStore fails the test if a request reaches the store.
func unaskedStore(t *testing.T, bucket string) httpstore.Config {
	return httpstore.Config{Bucket: bucket, Transport: handlerTransport(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s %s was sent without credentials", r.Method, r.URL)
	})}
}

func TestAMissingOrRefusedGoogleIdentityIsNamed(t *testing.T) {
	i := startIssuer(t)
	t.Setenv("GCE_METADATA_HOST", i.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	machine, err := gcs.Open(unaskedStore(t, "logs"), gcs.DefaultCredentials)
	require.NoError(t, err)
	requireRefusalsAreNamed(t, machine, i, refusal{status: 404}, refusal{status: 403})

	federation := externalaccount.Config{
		Audience:         "brokers",
		SubjectTokenType: "urn:ietf:params:oauth:token-type:jwt",
		TokenURL:         i.URL,
		CredentialSource: &externalaccount.CredentialSource{File: tokenFile(t)},
	}
	federated, err := gcs.Open(unaskedStore(t, "logs"), func(ctx context.Context) (oauth2.TokenSource, error) {
		return externalaccount.NewTokenSource(ctx, federation)
	})
	require.NoError(t, err)
	requireRefusalsAreNamed(t, federated, i, refusal{status: 404}, refusal{status: 400}, refusal{503, "", true})
}

func TestAMissingOrRefusedAzureIdentityIsNamed(t *testing.T) {
	i := startIssuer(t)
	t.Setenv("IDENTITY_ENDPOINT", i.URL)
	t.Setenv("IDENTITY_HEADER", "secret")
	s, err := azure.Open(unaskedStore(t, "acme/logs"), func() (azcore.TokenCredential, error) {
		return azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{
			ClientOptions: policy.ClientOptions{
				Transport: &http.Client{Transport: loopbackOnly{}},
				Retry:     policy.RetryOptions{MaxRetries: -1},
			},
		})
	})
	require.NoError(t, err)
	requireRefusalsAreNamed(t, s, i, refusal{status: 404}, refusal{status: 400}, refusal{503, "", true})
}
