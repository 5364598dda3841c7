package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/objstore"
	"strandline/tiering/objstore/objstoretest"
)

// checkStore describes the store, and runs all checks in subfolders of the folder.
func checkStore(t *testing.T, binary, folderURL string) {
	environ := os.Environ() // the supervisor has applied storeEnvironment
	folder, err := placeOf(folderURL, environ)
	require.NoError(t, err)
	version, err := exec.Command(binary, "version").Output()
	require.NoError(t, err)
	fmt.Print(string(version))
	traits := openInspected(t, folder.sub("inspection")).Traits()
	fmt.Println("endpoint:", cmp.Or(folder.settings.Endpoint, "the default"))
	fmt.Println("checksum:", cmp.Or(traits.Checksum, "the default"))
	for _, warning := range traits.Warnings {
		fmt.Println("warning:", warning)
	}

	t.Run("Contract", func(t *testing.T) {
		objstoretest.Run(t, contractOptions(folder, traits), func(t *testing.T) objstore.Store {
			return openInspected(t, folder.sub("contract").sub(path.Base(t.Name())))
		})
	})
	t.Run("Broker", func(t *testing.T) { runScenario(t, binary, environ, folder.sub("cluster")) })
}

// contractOptions leaves out what a broker does not need from this store.
func contractOptions(folder place, traits objstore.Traits) objstoretest.Options {
	options := objstoretest.Options{
		Large:         partBytes,
		SkipChecksums: folder.settings.Checksum == "none",
		// Some servers that imitate S3 keep their keys in a tree of directories.
		Folders: folder.location.Scheme == objstore.SchemeS3 && folder.settings.Endpoint != "",
		Except: []string{
			"InvalidKeys",              // these keys lie outside the folder
			"StaleUploadsOfEmptyStore", // this needs an optional right; deleteFolder makes the same request, and warns
		},
	}
	if traits.Unconditional { // a warning has said so
		options.Except = append(options.Except, "OneOfManyConcurrentPuts")
	}
	return options
}

// openInspected opens an empty place. As in a broker, the driver first learns what the store supports.
func openInspected(t *testing.T, p place) *objstore.Guard {
	store, err := p.open(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	key := p.location.Key("probe.json")
	_, err = store.Put(t.Context(), key, objstore.NewBytesBody([]byte("{}")), objstore.PutOptions{IfAbsent: true})
	require.NoError(t, err)
	require.NoError(t, store.InspectWith(t.Context(), key))
	require.NoError(t, store.Delete(t.Context(), key))
	return store
}
