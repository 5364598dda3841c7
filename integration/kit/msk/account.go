package msk

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// The names in every Account. Each secret contains Secret.
const (
	Region = "eu-west-1"
	Secret = "s3cr3t"
	// Role trusts every user and WebToken. PartnerRole also needs ExternalID.
	Role        = "arn:aws:iam::123456789012:role/mirror"
	PartnerRole = "arn:aws:iam::123456789012:role/partner"
	ExternalID  = "partner-7"
	WebToken    = Secret + ".of.a.pod"
)

type key struct {
	principal, secret, token string
	expired                  bool
}

// Account has users and roles, and serves STS.
type Account struct {
	// ProfileFile is the file of credentials that Env names. It does not exist at first.
	ProfileFile string
	sts         *httptest.Server

	mu       sync.Mutex
	keys     map[string]*key
	lifetime time.Duration
	down     bool
	issued   int
}

// NewAccount starts STS. A user's access key id is its name, and its secret key is Secret.
func NewAccount(t testing.TB, users ...string) *Account {
	a := &Account{ProfileFile: filepath.Join(t.TempDir(), "credentials"), keys: map[string]*key{}, lifetime: time.Hour}
	for _, user := range users {
		a.keys[user] = &key{principal: user, secret: Secret}
	}
	a.sts = httptest.NewServer(http.HandlerFunc(a.serveSTS))
	t.Cleanup(a.sts.Close)
	return a
}

// Env returns variables that give a process the keys of a user, or none for "". They hide the
// machine's own credentials, and lead every request for AWS to the Account.
func (a *Account) Env(user string) []string {
	secret := Secret
	if user == "" {
		secret = ""
	}
	env := []string{
		"AWS_ACCESS_KEY_ID=" + user, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_REGION=" + Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL=" + a.sts.URL, "AWS_ENDPOINT_URL_STS=" + a.sts.URL,
		"AWS_SHARED_CREDENTIALS_FILE=" + a.ProfileFile, "AWS_CONFIG_FILE=" + a.ProfileFile + ".absent",
	}
	for name := range strings.FieldsSeq(`ACCESS_KEY SECRET_KEY SESSION_TOKEN PROFILE DEFAULT_PROFILE DEFAULT_REGION CA_BUNDLE IGNORE_CONFIGURED_ENDPOINT_URLS
		WEB_IDENTITY_TOKEN_FILE ROLE_ARN ROLE_SESSION_NAME CONTAINER_CREDENTIALS_RELATIVE_URI CONTAINER_CREDENTIALS_FULL_URI`) {
		env = append(env, "AWS_"+name+"=")
	}
	return env
}

// SetLifetime sets the lifetime that STS announces for new keys. Only ExpireKeys ends them.
func (a *Account) SetLifetime(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lifetime = d
}

// SetDown makes STS fail, or work again.
func (a *Account) SetDown(down bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.down = down
}

// ExpireKeys ends the keys that STS has issued, and the sessions that began with them.
func (a *Account) ExpireKeys() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range a.keys {
		k.expired = k.token != ""
	}
}

// Issued returns how many keys STS has issued.
func (a *Account) Issued() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.issued
}

// TemporaryKey issues a key with a session token, without a request to STS.
func (a *Account) TemporaryKey(principal string) (id, secret, token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id, k := a.issue(principal)
	return id, k.secret, k.token
}

// issue makes a temporary key, whose token has the characters that a signature escapes. The caller holds a.mu.
func (a *Account) issue(principal string) (string, *key) {
	a.issued++
	id := fmt.Sprint("temporary", a.issued)
	a.keys[id] = &key{principal: principal, secret: Secret + id, token: Secret + "/+" + id + "=="}
	return id, a.keys[id]
}

func (a *Account) serveSTS(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	form, _ := url.ParseQuery(string(body))
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.admit(r, string(body), form); err != nil {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code><Message>It quotes %s.</Message></Error></ErrorResponse>",
			err, Secret)
		return
	}
	id, k := a.issue(form.Get("RoleArn") + "/" + form.Get("RoleSessionName"))
	fmt.Fprintf(w,
		"<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
			"<SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>",
		form.Get("Action"), id, k.secret, k.token, time.Now().Add(a.lifetime).UTC().Format(time.RFC3339))
}

var authorizationPattern = regexp.MustCompile(
	`^AWS4-HMAC-SHA256 Credential=(\S+), SignedHeaders=(\S+), Signature=(\w+)$`)

// admit decides about a request for a role. The caller holds a.mu.
func (a *Account) admit(r *http.Request, body string, form url.Values) error {
	role := form.Get("RoleArn")
	switch {
	case a.down:
		return errors.New("ServiceUnavailable")
	case role != Role && (role != PartnerRole || form.Get("ExternalId") != ExternalID):
		return errors.New("AccessDenied")
	case form.Get("Action") == "AssumeRoleWithWebIdentity" && form.Get("WebIdentityToken") == WebToken:
		return nil
	}
	parts := authorizationPattern.FindStringSubmatch(r.Header.Get("Authorization"))
	if parts == nil || form.Get("Action") != "AssumeRole" {
		return errors.New("InvalidAction")
	}
	r.Header.Set("Host", r.Host)
	var headers strings.Builder
	for name := range strings.SplitSeq(parts[2], ";") {
		fmt.Fprintf(&headers, "%s:%s\n", name, r.Header.Get(name))
	}
	_, err := a.verify(signedRequest{
		credential: parts[1],
		token:      r.Header.Get("X-Amz-Security-Token"),
		date:       r.Header.Get("X-Amz-Date"),
		signature:  parts[3],
		canonical:  strings.Join([]string{r.Method, "/", "", headers.String(), parts[2], hash(body)}, "\n"),
	}, "sts")
	return err
}
