package objstoretest

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/httpstore"
)

// Emulator is a running emulator of Google's or Azure's store, with one bucket. Its endpoint is plain HTTP, so no
// driver looks for default credentials.
type Emulator struct {
	Scheme string
	Config httpstore.Config
}

// URL returns the remote.store.url of a prefix in the bucket.
func (e *Emulator) URL(prefix string) string {
	return e.Scheme + "://" + e.Config.Bucket + "/" + prefix
}

// Properties returns the broker settings for a tier under prefix.
func (e *Emulator) Properties(prefix string) map[string]string {
	p := map[string]string{"remote.store.url": e.URL(prefix), "remote.store.endpoint": e.Config.Endpoint}
	if e.Config.AccessKeyID != "" {
		p["remote.store.access.key.id"], p["remote.store.secret.access.key"] = e.Config.AccessKeyID,
			e.Config.SecretAccessKey
	}
	return p
}

// StartFakeGCS is like StartMinIO, for fake-gcs-server.
func StartFakeGCS(t testing.TB) *Emulator {
	m := start(t, serverProgram{name: "fake-gcs-server", command: fakeGCSCommand, createBucket: createGCSBucket})
	return &Emulator{objstore.SchemeGCS, httpstore.Config{Endpoint: m.Endpoint, Bucket: SharedBucket}}
}

func fakeGCSCommand(_ *Server, ports []int) (args, env []string, err error) {
	return []string{
		"-scheme", "http", "-host", "127.0.0.1", "-port", strconv.Itoa(ports[0]), "-backend", "memory",
		"-log-level", "error",
	}, nil, nil
}

func createGCSBucket(_ context.Context, m *Server) error {
	client := http.Client{Timeout: startTimeout}
	resp, err := client.Post(m.Endpoint+"/storage/v1/b", "application/json",
		strings.NewReader(`{"name":"`+SharedBucket+`"}`))
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// StartAzurite is like StartMinIO, for Azurite's blob service.
func StartAzurite(t testing.TB) *Emulator {
	m := start(t, serverProgram{name: "azurite-blob", command: azuriteCommand, createBucket: createAzureContainer})
	return &Emulator{objstore.SchemeAzure, httpstore.Config{
		Endpoint:        m.Endpoint,
		Bucket:          m.AccessKey + "/" + SharedBucket,
		AccessKeyID:     m.AccessKey,
		SecretAccessKey: m.SecretKey,
	}}
}

func azuriteCommand(m *Server, ports []int) (args, env []string, err error) {
	m.AccessKey, m.SecretKey = "testaccount", base64.StdEncoding.EncodeToString([]byte(m.SecretKey))
	return []string{
		"--blobHost", "127.0.0.1", "--blobPort", strconv.Itoa(ports[0]), "--disableTelemetry",
		"--inMemoryPersistence", "--silent",
		"--skipApiVersionCheck", // the SDK is newer than Azurite
		"--loose",               // ignore encryption scopes, which Azurite lacks
	}, []string{"AZURITE_ACCOUNTS=" + m.AccessKey + ":" + m.SecretKey}, nil
}

func createAzureContainer(ctx context.Context, m *Server) error {
	key, err := container.NewSharedKeyCredential(m.AccessKey, m.SecretKey)
	if err != nil {
		return err
	}
	client, err := container.NewClientWithSharedKeyCredential(m.Endpoint+"/"+m.AccessKey+"/"+SharedBucket, key, nil)
	if err == nil {
		_, err = client.Create(ctx, nil)
	}
	return err
}
