package gcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"sync/atomic"
	"time"

	"cloud.google.com/go/compute/metadata"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"strandline/tiering/objstore/httpstore"
)

const tokenScope = "https://www.googleapis.com/auth/devstorage.read_write"

var errNoMetadataServer = errors.New("found no credentials file, and no metadata server of Google")

// DefaultCredentials returns Google's Application Default Credentials. They contact the metadata server only if there
// is no credentials file.
func DefaultCredentials() Credentials {
	return defaultCredentials(metadata.NewClient(nil).OnGCEWithContext)
}

// defaultCredentials looks for the metadata server until it has found one. Google's library looks once in a process,
// and GKE's server can be late in a new pod. A server that was found and then fails is an outage, which is retried.
func defaultCredentials(hasMetadataServer func(context.Context) bool) Credentials {
	var found atomic.Bool
	return func(ctx context.Context) (oauth2.TokenSource, error) {
		if hasCredentialsFile() {
			return google.DefaultTokenSource(ctx, tokenScope)
		}
		ctx, cancel := context.WithTimeout(ctx, httpstore.IssuerTimeout)
		defer cancel()
		if !found.Load() && !hasMetadataServer(ctx) {
			return nil, errNoMetadataServer
		}
		found.Store(true)
		return metadataTokens{}, nil
	}
}

// hasCredentialsFile reports whether Google's library would use a file: the one that is named, or that of gcloud.
func hasCredentialsFile() bool {
	if os.Getenv("GOOGLE_APPLICATION_CREDENTIALS") != "" {
		return true
	}
	_, err := os.ReadFile(filepath.Join(homeDir(), ".config", "gcloud", "application_default_credentials.json"))
	return err == nil
}

func homeDir() string {
	if home := os.Getenv("HOME"); home != "" {
		return home
	}
	if account, err := user.Current(); err == nil {
		return account.HomeDir
	}
	return ""
}

// metadataTokens gives the tokens of the machine's or pod's identity. It replaces google.ComputeTokenSource, which also
// depends on the library's one look for the server.
type metadataTokens struct{}

func (metadataTokens) Token() (*oauth2.Token, error) {
	path := "instance/service-accounts/default/token?scopes=" + url.QueryEscape(tokenScope)
	answer, err := metadata.GetWithContext(context.Background(), path) // the library limits the attempts and their time
	if err != nil {
		return nil, err
	}
	var token oauth2.Token
	if err := json.Unmarshal([]byte(answer), &token); err != nil {
		return nil, fmt.Errorf("reading the metadata server's token: %w", err)
	}
	if token.AccessToken == "" || token.ExpiresIn <= 0 {
		return nil, errors.New("the metadata server's answer lacks a token or its lifetime")
	}
	token.Expiry = time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)
	return &token, nil
}
