package warehouse

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
)

// located is a store that has only a location.
type located struct {
	objstore.Store
	where objstore.Location
}

func (l located) Location() objstore.Location { return l.where }

func TestURLsOfOtherEnginesNameTheSameKeys(t *testing.T) {
	bucket := fileStore{located{where: objstore.Location{Scheme: objstore.SchemeS3, Bucket: "b"}}}
	directory := fileStore{located{where: objstore.Location{Scheme: objstore.SchemeFile, Bucket: "/b"}}}
	for prefix, inside := range map[string][2]bool{
		"s3://b":    {true, false},
		"s3a://b":   {true, false},
		"s3n://b":   {true, false},
		"file:///b": {false, true},
		"file:/b":   {false, true},
		"/b":        {false, true},
		"s3://b2":   {},
		"/b2":       {},
		"gs://b":    {},
	} {
		for i, f := range []fileStore{bucket, directory} {
			key, err := f.key(prefix + "/t/a%20:b")
			if assert.Equal(t, inside[i], err == nil, prefix) && err == nil {
				assert.Equal(t, "t/a%20:b", key)
			}
		}
	}
}

func TestABufferReadsBackAcrossItsBlocks(t *testing.T) {
	var b buffer
	want := bytes.Repeat([]byte("0123456"), bufferBlockBytes/3)
	for _, part := range [][]byte{want[:1], want[1:bufferBlockBytes], nil, want[bufferBlockBytes:]} {
		_, err := b.Write(part)
		require.NoError(t, err)
	}
	for _, at := range []int{0, bufferBlockBytes - 1, bufferBlockBytes, len(want)} {
		got := make([]byte, len(want)-at+1)
		n, err := b.ReadAt(got, int64(at))
		require.ErrorIs(t, err, io.EOF)
		require.True(t, bytes.Equal(want[at:], got[:n]), "from %d", at)
	}
}

func TestAzureFilesHaveTheURLsThatEnginesExpect(t *testing.T) {
	for endpoint, domain := range map[string]string{
		"":                                "core.windows.net",
		"acme.blob.core.chinacloudapi.cn": "core.chinacloudapi.cn",
	} {
		f := fileStore{located{
			where: objstore.Location{Scheme: objstore.SchemeAzure, Bucket: "acme/lake", Endpoint: endpoint},
		}}
		assert.Equal(t, "abfss://lake@acme.dfs."+domain+"/t/a", f.url("t/a"))
		for url, want := range map[string]string{
			f.url("t/a"): "t/a", "wasbs://lake@acme.blob.core.windows.net/t/a": "t/a",
			"abfss://lake2@acme.dfs.core.windows.net/t/a": "", "abfss://lake@other.dfs.core.windows.net/t/a": "",
		} {
			key, _ := f.key(url)
			assert.Equal(t, want, key, url)
		}
	}
}
