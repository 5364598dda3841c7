//go:build deploy

package deploy

import (
	"encoding/json"
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/manifest"
)

// coldRules runs a cloud's commands of docs/cold-storage.md, and returns the file that they write. The command lines
// of Google and Azure are not installed, so functions that do nothing stand in for them.
func coldRules(t *testing.T, cloud string, env ...string) []byte {
	blocks := pageBlocks(t, "docs/cold-storage.md", cloud)
	require.Len(t, blocks, 1)
	cmd := exec.Command("bash", "-euc", "gcloud() { :; }; az() { :; }"+blocks[0])
	cmd.Dir = t.TempDir()
	cmd.Env = append([]string{"HOME=" + cmd.Dir}, env...)
	out, err := tfCapture(cmd)
	require.NoError(t, err, out)
	rules, err := os.ReadFile(filepath.Join(cmd.Dir, "rules.json"))
	require.NoError(t, err)
	require.True(t, json.Valid(rules), string(rules))
	return rules
}

// The AWS command line checks the rule against its model of S3 before it sends it.
func TestColdStorageRuleOfAWS(t *testing.T) {
	t.Parallel()
	received := make(chan lifecycle.Configuration, 1)
	s3 := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var c lifecycle.Configuration
		assert.NoError(t, xml.NewDecoder(r.Body).Decode(&c))
		select {
		case received <- c:
		default: // a retry
		}
	}))
	defer s3.Close()
	coldRules(t, "AWS", "PATH="+filepath.Dir(deployTool(t, "aws"))+":"+os.Getenv("PATH"), "AWS_ENDPOINT_URL="+s3.URL,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_DEFAULT_REGION=us-east-1",
		"AWS_EC2_METADATA_DISABLED=true")
	require.Len(t, received, 1)
	rules := (<-received).Rules
	require.Len(t, rules, 1)
	assert.Equal(t, "PREFIX/", rules[0].RuleFilter.And.Prefix)
	assert.EqualValues(t, 128<<10, rules[0].RuleFilter.And.ObjectSizeGreaterThan)
	assert.Equal(t, "GLACIER_IR", rules[0].Transition.StorageClass)
	assert.EqualValues(t, 30, rules[0].Transition.Days)
}

func TestColdStorageRulesOfGoogleAndAzure(t *testing.T) {
	t.Parallel()
	assert.Contains(t, kit.JSONFields(string(coldRules(t, "Google")), "matchesSuffix"), `["`+manifest.SegmentSuffix+`"]`)
	assert.NotEmpty(t, kit.JSONFields(string(coldRules(t, "Azure")), "tierToCold"))
}
