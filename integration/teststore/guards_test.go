package main

import (
	"context"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestMain(m *testing.M) { kit.Main(m) }

// ownerObject is the key that marks a cluster's store.
const ownerObject = "owner/00000000000000000001"

func writeFile(t *testing.T, name, text string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(text), 0o755))
}

// makeCommand runs the target with binary as its strandline. The environment has no cloud's settings.
func makeCommand(t *testing.T, binary string, environ []string, args ...string) *exec.Cmd {
	cmd := exec.Command(kit.Tool(t, "make"), "-s", "-C", "../..", "-o", "build", "test-store", "BIN="+binary)
	cmd.Args = append(cmd.Args, args...)
	for _, pair := range storeEnvironment(os.Environ()) {
		name, _, _ := strings.Cut(pair, "=")
		family, _, _ := strings.Cut(name, "_")
		switch family {
		case "AWS", "AZURE", "GOOGLE", "STRANDLINE", "MAKEFLAGS", "URL":
		default:
			cmd.Env = append(cmd.Env, pair)
		}
	}
	cmd.Env = append(cmd.Env, "AWS_EC2_METADATA_DISABLED=true")
	cmd.Env = append(cmd.Env, environ...)
	return cmd
}

func TestMakePassesOnlyTheCommandLinesURLAsText(t *testing.T) {
	dir := t.TempDir()
	binary, witness := filepath.Join(dir, "strandline"), filepath.Join(dir, "witness")
	writeFile(t, binary+"-test-store", "#!/bin/sh\nprintf '%s\\n' \"$# $2\"\n")

	out, err := makeCommand(t, binary, []string{"URL=file://" + dir}, "GO=true").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "on the command line")
	require.NotContains(t, string(out), dir)

	url := strings.ReplaceAll("file:///a b'\"; TOUCH; `TOUCH` $(TOUCH) $(shell TOUCH) $$HOME * # \\", "TOUCH",
		"touch "+witness)
	out, err = makeCommand(t, binary, []string{"TEST_STORE_URL=other"}, "GO=true", "URL="+url).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "2 "+url+"\n", string(out))
	require.NoFileExists(t, witness)
}

func TestRefusalsWriteNothing(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "prod", ownerObject), "{}")
	require.NoError(t, os.Symlink("prod/owner", filepath.Join(dir, "link")))
	for url, want := range map[string]struct {
		code int
		text string
	}{
		"file://" + dir + "/prod":       {1, "is a cluster's store"},
		"file://" + dir + "/prod/a/b/":  {1, "is a cluster's store"},
		"file://" + dir + "/link/new":   {1, "is a cluster's store"},
		"":                              {2, "not a valid store URL"},
		"mem:":                          {2, "ends with its process"},
		"s3://user:open-sesame@bucket/": {2, "credentials go into"},
	} {
		var out strings.Builder
		require.Equal(t, want.code, run(t.Context(), &out, nil, "", url), url)
		require.Contains(t, out.String(), want.text)
		require.NotContains(t, out.String(), "open-sesame")
	}
	made, err := filepath.Glob(filepath.Join(dir, "prod/*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "prod/owner")}, made)
}

func TestAFolderBesideAClusterIsAcceptedIfEmpty(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "prod", ownerObject), "{}")
	writeFile(t, filepath.Join(dir, "owner/notes.txt"), "not a cluster's")
	root, err := placeOf("file://"+dir, nil)
	require.NoError(t, err)
	_, err = requireNoCluster(t.Context(), root.sub("prod-2"))
	require.NoError(t, err)
	require.NoError(t, requireEmpty(t.Context(), root.sub("prod-2")))
	require.ErrorContains(t, requireEmpty(t.Context(), root.sub("owner")), "is not empty")
}

func TestEachEnclosingPrefixIsAPlace(t *testing.T) {
	for _, bucket := range []string{"s3://bucket", "azblob://account/container"} {
		p, err := placeOf(bucket+"/a/b/", nil)
		require.NoError(t, err)
		var urls []string
		for more := true; more; p, more = p.parent() {
			urls = append(urls, p.url())
		}
		require.Equal(t, []string{bucket + "/a/b", bucket + "/a", bucket}, urls)
	}
}

// prefixIgnored is a store that lists all its objects.
type prefixIgnored struct{ objstore.Store }

func (p prefixIgnored) List(ctx context.Context, _, after string) iter.Seq2[objstore.Info, error] {
	return p.Store.List(ctx, "", after)
}

func TestOnlyTheFolderIsDeleted(t *testing.T) {
	store := mem.New()
	for _, key := range []string{"a/other", "a/run-2/object", "a/run/object", "a/run/sub/object"} {
		put(t, store, key)
	}
	require.NoError(t, deleteObjects(t.Context(), prefixIgnored{store}, "a/run/"))
	require.Equal(t, []string{"a/other", "a/run-2/object"}, allKeys(t, store))
}

func TestARealClustersVariablesAreDropped(t *testing.T) {
	passed := []string{"AWS_PROFILE=test", "STRANDLINE_REMOTE_STORE_REGION=eu-west-1"}
	require.Equal(t, passed, storeEnvironment(append([]string{
		"STRANDLINE_REMOTE_STORE_URL=s3://prod", "STRANDLINE_REMOTE_ATTACH_URL=s3://prod", "STRANDLINE_ADMIN=prod:9644",
		"STRANDLINE_COMMAND_CONFIG=prod.properties", "KAFKA_LOG_DIRS=/var/lib/kafka",
	}, passed...)))
}

func TestSecretsAreHidden(t *testing.T) {
	s := secretsOf([]string{
		"AWS_ACCESS_KEY_ID=tester", "STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY=tester/a+b", "AWS_REGION=eu-west-1",
		"AZURE_CLIENT_CERTIFICATE_PASSWORD=first line\nsecond line", "USE_TOKEN=true",
	})
	for text, want := range map[string]string{
		"tester has tester/a+b, or tester%2Fa%2Bb":     "[hidden] has [hidden], or [hidden]",
		"the second line":                              "the [hidden]",
		"Authorization: Bearer abc.def":                "Authorization: Bearer [hidden]",
		"GET /a?X-Amz-Signature=12ab&sig=x%2F&part=1":  "GET /a?X-Amz-Signature=[hidden]&sig=[hidden]&part=1",
		`{"access_token": "abc", "expires_in": 1}`:     `{"access_token": "[hidden]", "expires_in": 1}`,
		"x-amz-security-token:abc/def":                 "x-amz-security-token:[hidden]",
		"the proxy http://user:word@proxy:3128":        "the proxy http://[hidden]proxy:3128",
		"no key ASIA" + strings.Repeat("A", 16):        "no key [hidden]",
		"refused eyJ" + strings.Repeat("a.", 16):       "refused [hidden]",
		"true: s3://bucket/a in eu-west-1 has no keys": "true: s3://bucket/a in eu-west-1 has no keys",
	} {
		require.Equal(t, want, s.hide(text))
	}
}

// put writes an object whose content is its key.
func put(t *testing.T, store objstore.Store, key string) {
	_, err := store.Put(t.Context(), key, objstore.NewBytesBody([]byte(key)), objstore.PutOptions{})
	require.NoError(t, err)
}

func allKeys(t *testing.T, store objstore.Store) (keys []string) {
	for info, err := range store.List(t.Context(), "", "") {
		require.NoError(t, err)
		keys = append(keys, info.Key)
	}
	return keys
}
