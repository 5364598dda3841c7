package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

func newSharedKeys() (sharedKeys, *faultstore.Store) {
	store := faultstore.New(mem.New(), 1)
	return sharedKeys{store, func() bool { return false }}, store
}

func newProposal(t *testing.T) proposal {
	o := options{days: authorityDays}
	require.NoError(
		t,
		o.applyArgs([]string{t.TempDir()}, []string{"1=b1.logs.internal,*.logs.internal", "2=b2.logs.internal"}),
	)
	p, err := propose(o)
	require.NoError(t, err)
	return p
}

// boot does what a node with an empty disk does, and waits as long as that. It needs the clock of synctest.
func boot(t *testing.T, keys sharedKeys) (fileSet, error) {
	p := newProposal(t)
	return waitFor(t, bucketFlags{timeout: 10 * time.Minute, waitsForRights: true}, keys,
		func(k sharedKeys, ctx context.Context) (fileSet, error) { return k.agree(ctx, p) })
}

func waitFor(t *testing.T, b bucketFlags, keys sharedKeys, get fileSource) (fileSet, error) {
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetErr(io.Discard)
	return b.repeat(cmd, keys, get)
}

func requireAuthorityOf(t *testing.T, keys sharedKeys, nodes fileSet) {
	t.Helper()
	ca, err := keys.readAuthority(t.Context())
	require.NoError(t, err)
	require.Contains(t, ca[authorityFile], nodes[trustFile])
	require.Contains(t, ca[clusterFile], strings.TrimPrefix(nodes[usersFile], "admin="))
}

func TestNodesThatBootTogetherGetTheSameKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, store := newSharedKeys()
		// All three find no keys before the first has written any.
		for i := range 3 {
			store.Add(faultstore.Rule{
				Verb: objstore.VerbPut, Key: nodesObject, From: i, Count: 1, Delay: time.Duration(i+1) * time.Second,
			})
		}
		var got [3]fileSet
		var nodes sync.WaitGroup
		for i := range got {
			nodes.Go(func() {
				var err error
				got[i], err = boot(t, keys)
				assert.NoError(t, err)
			})
		}
		nodes.Wait()
		require.Equal(t, 6, store.Calls(objstore.VerbPut))
		later, err := boot(t, keys)
		require.NoError(t, err)
		require.Equal(t, [3]fileSet{later, later, later}, got)
		require.Equal(t, 6, store.Calls(objstore.VerbPut), "a later node writes nothing")
		requireAuthorityOf(t, keys, later)
	})
}

func TestANodeThatDiesMidwayLeavesNoKeysOrCompleteOnes(t *testing.T) {
	for put := range 2 {
		for _, stored := range []bool{false, true} {
			keys, store := newSharedKeys()
			store.Add(faultstore.Rule{
				Verb: objstore.VerbPut, From: put, Count: 1, Class: objstore.ErrUnavailable, AfterEffect: stored,
			})
			first := newProposal(t)
			_, err := keys.agree(t.Context(), first)
			require.ErrorIs(t, err, objstore.ErrUnavailable)
			nodes, err := keys.agree(t.Context(), newProposal(t))
			require.NoError(t, err)
			require.Equal(t, put == 1 && stored, nodes[trustFile] == first.nodes[trustFile])
			requireAuthorityOf(t, keys, nodes)
		}
	}
}

func TestAFailingStoreNeverCountsAsEmpty(t *testing.T) {
	for _, class := range []error{objstore.ErrUnavailable, objstore.ErrAccess, objstore.ErrNoBucket} {
		synctest.Test(t, func(t *testing.T) {
			keys, store := newSharedKeys()
			store.Add(faultstore.Rule{Verb: objstore.VerbGet, Class: class})
			_, err := boot(t, keys)
			require.ErrorIs(t, err, class)
			require.Zero(t, store.Calls(objstore.VerbPut))
		})
	}
}

func TestANodeWaitsForItsRoleAndRepeatsAConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, store := newSharedKeys()
		store.Add(faultstore.Rule{Verb: objstore.VerbGet, Count: 20, Class: objstore.ErrAccess})
		store.Add(faultstore.Rule{Verb: objstore.VerbPut, Key: nodesObject, Count: 1, Class: objstore.ErrConflict})
		nodes, err := boot(t, keys)
		require.NoError(t, err)
		requireAuthorityOf(t, keys, nodes)
	})
}

func TestNoClusterGetsASecondAuthority(t *testing.T) {
	keys, store := newSharedKeys()
	nodes, err := keys.agree(t.Context(), newProposal(t))
	require.NoError(t, err)
	again, err := keys.rejoin(t.Context(), nodes[trustFile])
	require.NoError(t, err)
	require.Equal(t, nodes, again)
	_, err = keys.rejoin(t.Context(), newProposal(t).nodes[trustFile])
	require.ErrorContains(t, err, "another authority")

	require.NoError(t, store.Delete(t.Context(), nodesObject))
	puts := store.Calls(objstore.VerbPut)
	_, err = keys.rejoin(t.Context(), nodes[trustFile])
	require.ErrorContains(t, err, "this node has data")
	keys.sawDeleteMarker = func() bool { return true }
	_, err = keys.agree(t.Context(), newProposal(t))
	require.ErrorContains(t, err, "was deleted")
	require.Equal(t, puts, store.Calls(objstore.VerbPut))
}

func TestDamagedKeysAreNeitherUsedNorReplaced(t *testing.T) {
	for _, text := range []string{"", "null", "secret", `{"node.pem":"secret","ca.pem":"b","users.properties":"c"}`} {
		keys, store := newSharedKeys()
		_, err := store.Put(t.Context(), nodesObject, objstore.NewBytesBody([]byte(text)), objstore.PutOptions{})
		require.NoError(t, err)
		_, err = keys.agree(t.Context(), newProposal(t))
		require.ErrorContains(t, err, "restore its first version")
		require.NotContains(t, err.Error(), "secret")
		require.Equal(t, 1, store.Calls(objstore.VerbPut))
	}
}

func TestFetchWaitsForTheFirstNodeButNotForRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, store := newSharedKeys()
		start, flags := time.Now(), bucketFlags{timeout: time.Minute}
		_, err := waitFor(t, flags, keys, sharedKeys.readAuthority)
		require.ErrorIs(t, err, errNoKeys)
		store.Add(faultstore.Rule{Class: objstore.ErrAccess})
		_, err = waitFor(t, flags, keys, sharedKeys.readAuthority)
		require.ErrorIs(t, err, objstore.ErrAccess)
		require.Equal(t, time.Minute, time.Since(start))
	})
}

func TestAMistypedBucketIsNotTakenForTheTiers(t *testing.T) {
	keys, store := newSharedKeys()
	store.Add(faultstore.Rule{Class: objstore.ErrNoBucket})
	_, err := waitFor(t, bucketFlags{}, keys, sharedKeys.readAuthority)
	require.ErrorIs(t, err, errNoKeysBucket)
}

func TestFetchedFilesSuitTheNodesAndLastAsLongAsTheirAuthority(t *testing.T) {
	keys, _ := newSharedKeys()
	nodes, err := keys.agree(t.Context(), newProposal(t))
	require.NoError(t, err)
	ca, err := keys.readAuthority(t.Context())
	require.NoError(t, err)
	o := options{dir: filepath.Join(t.TempDir(), "security"), clients: []string{"prometheus"}, days: authorityDays}
	require.NoError(t, writeClientFolders(o, ca))
	files := contents(t, o.dir)
	require.NoError(t, writeClientFolders(o, ca))
	require.Equal(t, files, contents(t, o.dir))
	require.Contains(
		t,
		files["admin/client.properties"],
		"bootstrap.servers=b1.logs.internal:9092,b2.logs.internal:9092\n",
	)

	leaf := func(text string) *x509.Certificate {
		pair, err := tls.X509KeyPair([]byte(text), []byte(text))
		require.NoError(t, err)
		return pair.Leaf
	}
	root := leaf(files[authorityFile])
	for _, text := range []string{nodes[nodeKeyFile], files["admin/client.pem"], files["prometheus/client.pem"]} {
		require.NoError(t, leaf(text).CheckSignatureFrom(root))
		require.Equal(t, root.NotAfter, leaf(text).NotAfter)
	}
	require.NoError(t, leaf(nodes[nodeKeyFile]).VerifyHostname("b9.logs.internal"))

	o.dir = filepath.Join(t.TempDir(), "other")
	require.NoError(t, run(o.dir))
	require.ErrorContains(t, writeClientFolders(o, ca), "belongs to another cluster")
}

func TestAMissingObjectIsALossOnlyAfterTheWaitOrWithADeleteMarker(t *testing.T) {
	for _, object := range []string{nodesObject, authoritiesFolder} {
		synctest.Test(t, func(t *testing.T) {
			keys, store := newSharedKeys()
			nodes, err := boot(t, keys)
			require.NoError(t, err)
			get := fileSource(sharedKeys.readAuthority)
			if object == nodesObject {
				get = func(k sharedKeys, ctx context.Context) (fileSet, error) { return k.rejoin(ctx, nodes[trustFile]) }
			}
			var said strings.Builder
			cmd, flags := &cobra.Command{}, bucketFlags{timeout: time.Minute}
			cmd.SetContext(t.Context())
			cmd.SetErr(&said)
			store.Add(faultstore.Rule{Verb: objstore.VerbGet, Key: object + "*", Count: 2, Class: objstore.ErrNotFound})
			_, err = flags.repeat(cmd, keys, get)
			require.NoError(t, err)
			require.Contains(t, said.String(), "waiting: the store does not find "+object)
			require.NotContains(t, said.String(), "restore")

			store.Add(faultstore.Rule{Verb: objstore.VerbGet, Key: object + "*", Class: objstore.ErrNotFound})
			start := time.Now()
			_, err = flags.repeat(cmd, keys, get)
			require.ErrorContains(t, err, "restore its first version")
			require.Equal(t, time.Minute, time.Since(start))

			keys.sawDeleteMarker = func() bool { return true }
			_, err = flags.repeat(cmd, keys, get)
			require.ErrorContains(t, err, "was deleted; restore its first version")
			require.Equal(t, time.Minute, time.Since(start))
		})
	}
}
