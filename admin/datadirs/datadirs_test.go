package datadirs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/metaprops"
	"strandline/metadata/config"
)

// makeFiles makes folders ("a/"), links ("a>b") and files in a new working directory.
func makeFiles(t *testing.T, names string) {
	t.Chdir(t.TempDir())
	for entry := range strings.FieldsSeq(names) {
		name, target, isLink := strings.Cut(entry, ">")
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		if isLink {
			require.NoError(t, os.Symlink(absolute(target), name))
		} else if !strings.HasSuffix(name, "/") {
			require.NoError(t, os.WriteFile(name, nil, 0o600))
		}
	}
}

func parse(t *testing.T, keys string) config.Broker {
	set := map[string]string{}
	for line := range strings.FieldsSeq(keys) {
		key, value, _ := strings.Cut(line, "=")
		set[key] = value
	}
	b, _, err := config.ParseBroker(set)
	require.NoError(t, err)
	return b
}

const (
	twoDirs = "log.dirs=a,b"
	links   = " data/metadata>a/metadata data/tier>a/tier"
	inA     = " a/metadata/raft a/tier/owner"
	inB     = " b/metadata/raft b/tier/owner"
)

func TestWhereTheFoldersGo(t *testing.T) {
	for name, c := range map[string]struct{ keys, files, metadata, tier string }{
		"a new node":              {twoDirs, "", "a/metadata", "a/tier"},
		"log.dir":                 {"log.dir=a", "a/lost+found/", "a/metadata", "a/tier"},
		"a restart":               {twoDirs, inA + links, "a/metadata", "a/tier"},
		"a new container":         {twoDirs, inB, "b/metadata", "b/tier"},
		"moved folders":           {twoDirs, inB + links, "b/metadata", "b/tier"},
		"after a refused start":   {twoDirs, "data/metadata/.lock data/metadata/events/x", "a/metadata", "a/tier"},
		"the logs are in ./data":  {"log.dirs=data remote.store.url=mem:", "", "data/metadata", ""},
		"a store":                 {twoDirs + " remote.store.url=mem:", "", "a/metadata", ""},
		"a tier from before":      {twoDirs, "data/tier/owner", "a/metadata", "data/tier"},
		"an earlier node's links": {"log.dirs=b", links, "b/metadata", "b/tier"},
		"a link to a tier":        {twoDirs, "t/owner data/tier>t", "a/metadata", "t"},
	} {
		t.Run(name, func(t *testing.T) {
			makeFiles(t, c.files)
			parsed := parse(t, c.keys)
			require.False(t, MetadataIsApart(parsed))
			resolved, err := Resolve(parsed)
			require.NoError(t, err)
			for range 2 {
				b, err := Link(parsed)
				require.NoError(t, err)
				require.Equal(t, resolved, b)
				require.Equal(t, c.metadata, b.MetadataLogDir)
				require.Equal(t, c.metadata, b.Static[metadataKey])
				require.True(t, sameFolder(c.metadata, metadataLink))
				require.Equal(t, c.tier != "", sameFolder(c.tier, tierLink))
				require.Equal(t, c.tier != "", exists(tierLink))
			}
		})
	}
}

func TestWhichNodesStayAsTheyAre(t *testing.T) {
	for name, c := range map[string]struct {
		keys, files string
		apart       bool
	}{
		"no key":                {"", "", false},
		"both keys":             {twoDirs + " metadata.log.dir=m", "", false},
		"an existing node":      {twoDirs, "data/metadata/.lock data/metadata/raft", true},
		"an empty volume":       {twoDirs, "data/metadata/", true},
		"the user's link":       {twoDirs, "m/raft data/metadata>m", true},
		"the user's own disk":   {twoDirs, "m/metadata/raft data/metadata>m/metadata b/meta.properties", true},
		"logs without metadata": {twoDirs, "b/meta.properties", false},
	} {
		t.Run(name, func(t *testing.T) {
			makeFiles(t, c.files)
			parsed := parse(t, c.keys)
			b, err := Link(parsed)
			require.NoError(t, err)
			require.Equal(t, parsed, b)
			require.Equal(t, c.apart, MetadataIsApart(parsed))
			require.NoDirExists(t, "a")
			require.False(t, exists(tierLink))
		})
	}
}

func TestUnclearLinksAreRefusedUntilTheyAreRemoved(t *testing.T) {
	for name, c := range map[string]struct{ keys, files, reason string }{
		"an unmounted disk":         {twoDirs, links, "a/metadata held data"},
		"a disk that has gone":      {"log.dirs=b", "b/meta.properties" + links, "a/metadata held data"},
		"the user's unmounted disk": {twoDirs, "data/metadata>m data/tier>t", "m held data"},
		"a tier that has gone":      {"log.dirs=b", "b/metadata/raft" + links, "a/tier held data"},
		"a lost tier":               {twoDirs, "a/metadata/raft" + links, "a/tier held data"},
		"the user's link":           {"log.dirs=b", inA + inB + links, "but log.dirs has b/metadata"},
		"a copied tier":             {"log.dirs=b", inA + inB + " data/tier>a/tier", "but log.dirs has b/tier"},
	} {
		t.Run(name, func(t *testing.T) {
			makeFiles(t, c.files)
			_, err := Link(parse(t, c.keys))
			require.ErrorContains(t, err, c.reason)
			_, remedy, _ := strings.Cut(err.Error(), ": rm -f ")
			for name := range strings.FieldsSeq(remedy) {
				require.NoError(t, os.Remove(name))
			}
			_, err = Link(parse(t, c.keys))
			require.NoError(t, err)
		})
	}
}

func TestTwoFoldersOfMetadataAreRefused(t *testing.T) {
	makeFiles(t, inA+inB)
	_, err := Link(parse(t, twoDirs))
	require.ErrorContains(t, err, "a and b each have")
	_, err = Link(parse(t, twoDirs+" metadata.log.dir=b/metadata"))
	require.NoError(t, err)
}

func TestARetiredDiskIsRefusedUntilItsFoldersAreMoved(t *testing.T) {
	const disks = "a/meta.properties b/meta.properties c/meta.properties" + links
	for name, c := range map[string]struct{ keys, files, metadata, tier string }{
		"both folders":       {"log.dirs=new,b,c", inA, "b/metadata", "b/tier/owner"},
		"a forgotten tier":   {"log.dirs=b,c", " c/metadata/raft a/tier/owner", "c/metadata", "c/tier/owner"},
		"a tier without use": {"log.dirs=b remote.store.url=mem:", inA, "b/metadata", "a/tier/owner"},
	} {
		t.Run(name, func(t *testing.T) {
			makeFiles(t, disks+c.files)
			_, err := Link(parse(t, c.keys))
			require.ErrorContains(t, err, "no longer in log.dirs")
			_, remedy, _ := strings.Cut(err.Error(), "run: mv ")
			paths := strings.Fields(remedy)
			for _, folder := range paths[:len(paths)-1] {
				require.NoError(t, os.Rename(folder, paths[len(paths)-1]+filepath.Base(folder)))
			}
			b, err := Link(parse(t, c.keys))
			require.NoError(t, err)
			require.Equal(t, c.metadata, b.MetadataLogDir)
			require.FileExists(t, filepath.Join(metadataLink, "raft"))
			require.True(t, sameFolder(c.tier, filepath.Join(tierLink, "owner")))
		})
	}
}

func TestALogDirectoryUnderAnotherNameIsNotRetired(t *testing.T) {
	makeFiles(t, "a/meta.properties b/meta.properties b/metadata/raft a/tier/owner alias>a data/tier>a/tier")
	_, err := Link(parse(t, "log.dirs=b,alias"))
	require.NoError(t, err)
}

// makeFormerNode makes the files of a stopped node whose log directory was a.
func makeFormerNode(t *testing.T, format int, files string) {
	makeFiles(t, "a/metadata/raft a/tier/"+links+files)
	require.NoError(t, os.WriteFile("a/meta.properties", metaprops.Properties{Format: format}.Encode(), 0o600))
}

func TestOnlyNewDirectoriesAreRefusedIfTheMetadataCouldFillThem(t *testing.T) {
	for name, c := range map[string]struct {
		keys, files string
		format      int
	}{
		"a default tier": {"log.dirs=b,c", inA, metaprops.SingleNodeFormat},
		"a store":        {"log.dirs=b,c remote.store.url=s3://bucket", "", metaprops.SingleNodeFormat},
		"a cluster":      {"log.dirs=b,c", "", metaprops.ClusterFormat},
	} {
		for remedy, keepsNode := range map[string]bool{"mkdir -p ": true, "rm -f ": false} {
			t.Run(name+"/"+remedy, func(t *testing.T) {
				makeFormerNode(t, c.format, c.files)
				parsed := parse(t, c.keys)
				require.Empty(t, EarlierNodeWarning(parsed))
				_, err := Link(parsed)
				require.ErrorContains(t, err, "no longer in log.dirs")
				_, rest, _ := strings.Cut(err.Error(), remedy)
				rest, _, _ = strings.Cut(rest, ";")
				require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", remedy+rest).Run())
				b, err := Link(parsed)
				require.NoError(t, err)
				require.Equal(t, "b/metadata", b.MetadataLogDir)
				require.Equal(t, keepsNode, exists(filepath.Join(metadataLink, "raft")))
				require.Equal(t, keepsNode, !exists("a/metadata/raft"))
			})
		}
	}
}

func TestOnlyNewDirectoriesBeginANewNodeAfterALoneBrokerWithoutATier(t *testing.T) {
	for _, keys := range []string{"log.dirs=b", "log.dirs=b remote.store.url=mem:"} {
		makeFormerNode(t, metaprops.SingleNodeFormat, "")
		parsed := parse(t, keys)
		require.Contains(t, EarlierNodeWarning(parsed), "the earlier one's data stays in "+absolute("a"))
		running, err := disk.OS().Lock("a/metadata/.lock")
		require.NoError(t, err)
		_, err = Link(parsed)
		require.ErrorContains(t, err, "another node runs")
		require.True(t, sameFolder("a/tier", tierLink))
		require.NoError(t, running.Close())

		for range 2 {
			b, err := Link(parsed)
			require.NoError(t, err)
			require.Equal(t, "b/metadata", b.MetadataLogDir)
			require.True(t, sameFolder("b/metadata", metadataLink))
			require.False(t, sameFolder("a/tier", tierLink))
			require.Empty(t, EarlierNodeWarning(parsed))
		}
		require.FileExists(t, "a/metadata/raft")
	}
}

func TestANewNodeWarnsOfAMissingDiskUnderAnotherPath(t *testing.T) {
	makeFiles(t, "b/"+links)
	parsed := parse(t, "log.dirs=b")
	require.Contains(t, EarlierNodeWarning(parsed), "was in "+absolute("a")+", and is missing")
	_, err := Link(parsed)
	require.NoError(t, err)
	require.NoDirExists(t, "a")

	// The remedy: the mounted disk hides what the new node has made.
	require.NoError(t, os.Rename("b", "hidden"))
	require.NoError(t, os.MkdirAll("b/metadata/raft", 0o700))
	require.NoError(t, os.MkdirAll("b/tier/owner", 0o700))
	require.Empty(t, EarlierNodeWarning(parsed))
	_, err = Link(parsed)
	require.NoError(t, err)
	require.DirExists(t, filepath.Join(metadataLink, "raft"))
	require.DirExists(t, filepath.Join(tierLink, "owner"))
}

func TestACorrectedTypoFindsTheEarlierNodeAgain(t *testing.T) {
	for _, corrected := range []string{"log.dirs=a", "log.dirs=added,a"} {
		makeFormerNode(t, metaprops.SingleNodeFormat, "")
		_, err := Link(parse(t, "log.dirs=typo"))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile("typo/meta.properties", nil, 0o600))
		running, err := disk.OS().Lock("typo/metadata/.lock")
		require.NoError(t, err)
		parsed := parse(t, corrected)
		_, err = Link(parsed)
		require.ErrorContains(t, err, "another node runs")
		require.True(t, sameFolder("typo/tier", tierLink))
		require.NoError(t, running.Close())

		require.Contains(t, EarlierNodeWarning(parsed), "the last start's data stays in "+absolute("typo"))
		b, err := Link(parsed)
		require.NoError(t, err)
		require.Equal(t, "a/metadata", b.MetadataLogDir)
		require.True(t, sameFolder("a/metadata", metadataLink))
		require.True(t, sameFolder("a/tier", tierLink))
		require.DirExists(t, "typo/metadata")
		require.Empty(t, EarlierNodeWarning(parsed))
	}
}

func TestANewContainerFindsTheTierAfterMetadataLogDirIsSet(t *testing.T) {
	for name, c := range map[string]struct{ keys, files, tier string }{
		"a used tier":      {"", inB, "b/tier"},
		"an unused tier":   {"", "b/tier/", ""},
		"two tiers":        {"", inA + inB, ""},
		"a store":          {" remote.store.url=mem:", inB, ""},
		"a mounted volume": {"", inB + " data/tier/", "data/tier"},
		"the user's link":  {"", inB + " data/tier>unmounted", ""},
	} {
		t.Run(name, func(t *testing.T) {
			makeFiles(t, c.files)
			parsed := parse(t, twoDirs+" metadata.log.dir=b/metadata"+c.keys)
			b, err := Link(parsed)
			require.NoError(t, err)
			require.Equal(t, parsed, b)
			require.Equal(t, c.tier != "", exists(tierLink))
			require.Equal(t, c.tier != "", sameFolder(c.tier, tierLink))
			require.Equal(t, c.tier == "b/tier", sameFolder("b/tier", tierLink))
		})
	}
}
