package security

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"

	"strandline/tiering/objstore"
)

// The bucket has one object with the nodes' files, and one for each authority that a node has proposed.
const (
	nodesObject       = "nodes.json"
	authoritiesFolder = "authorities"
	maxObjectBytes    = 1 << 20
)

var (
	sharedNodeFiles      = []string{nodeKeyFile, trustFile, usersFile}
	sharedAuthorityFiles = []string{authorityFile, clusterFile}

	errNoKeys = errors.New("no broker has stored the cluster's keys yet")
)

// unseenError is about an object that must exist, and that the store neither finds nor knows as deleted. S3 can answer
// so for 15 minutes after a bucket's versioning is enabled. It counts as a loss only once the wait is over.
type unseenError struct {
	object string
	loss   error
}

func (e unseenError) Error() string { return e.loss.Error() }

// fileSet has the texts of files, by name. An object holds one as JSON.
type fileSet map[string]string

// only returns the named files. No other name leaves an object, so an object cannot choose where a file is written.
func (s fileSet) only(names []string) (files []file) {
	for _, name := range names {
		files = append(files, file{name, []byte(s[name])})
	}
	return files
}

// proposal is a set of keys that a node has made, and offers to the others.
type proposal struct{ nodes, authority fileSet }

// sharedKeys are the keys of one cluster in a bucket.
//
// The conditional write of nodesObject decides whose proposal counts. Its authority is stored before, under a name that
// follows from its certificate. So a node that dies at any point leaves either no keys or complete ones, and the nodes
// need no right to read an authority's key. The authorities of other proposals stay, and nobody trusts them.
type sharedKeys struct {
	store objstore.Store
	// sawDeleteMarker reports whether the store's last answer said that the object existed once.
	sawDeleteMarker func() bool
}

// agree returns the nodes' files. If the cluster never had any, it offers the proposal.
func (k sharedKeys) agree(ctx context.Context, p proposal) (fileSet, error) {
	nodes, err := k.readNodes(ctx)
	if !errors.Is(err, errNoKeys) {
		return nodes, err
	}
	if err := k.put(ctx, authorityObject(p.nodes), p.authority, objstore.PutOptions{}); err != nil {
		return nil, err
	}
	err = k.put(ctx, nodesObject, p.nodes, objstore.PutOptions{IfAbsent: true})
	if err != nil && !errors.Is(err, objstore.ErrExists) {
		return nil, err
	}
	return k.readNodes(ctx)
}

// rejoin returns the nodes' files to a node whose data has run with the authority trusted. It writes nothing.
func (k sharedKeys) rejoin(ctx context.Context, trusted string) (fileSet, error) {
	nodes, err := k.readNodes(ctx)
	if errors.Is(err, errNoKeys) {
		return nil, unseenError{nodesObject, k.lostError(nodesObject, "is missing, but this node has data")}
	}
	if err == nil && nodes[trustFile] != trusted {
		return nil, k.lostError(nodesObject, "has another authority than this node's data")
	}
	return nodes, err
}

// readAuthority returns the files of the authority that the nodes trust, with its certificate as ca/ca.pem.
func (k sharedKeys) readAuthority(ctx context.Context) (fileSet, error) {
	nodes, err := k.readNodes(ctx)
	if err != nil {
		return nil, err
	}
	name := authorityObject(nodes)
	files, err := k.read(ctx, name, sharedAuthorityFiles)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, unseenError{name, k.lostError(name, "is missing")}
	}
	if err != nil {
		return nil, err
	}
	if !isKeyPair(nodes[trustFile], files[authorityFile]) {
		return nil, k.lostError(name, "is damaged")
	}
	files["ca/"+trustFile] = nodes[trustFile]
	return files, nil
}

// readNodes returns errNoKeys only if the store says that the object does not exist, and knows of no deletion.
func (k sharedKeys) readNodes(ctx context.Context) (fileSet, error) {
	nodes, err := k.read(ctx, nodesObject, sharedNodeFiles)
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return nil, errNoKeys
	case err == nil && !isKeyPair(nodes[nodeKeyFile], nodes[nodeKeyFile]):
		return nil, k.lostError(nodesObject, "is damaged")
	}
	return nodes, err
}

func (k sharedKeys) read(ctx context.Context, object string, names []string) (fileSet, error) {
	text, err := objstore.ReadAll(ctx, k.store, k.store.Location().Key(object), maxObjectBytes)
	if errors.Is(err, objstore.ErrNotFound) && k.sawDeleteMarker() {
		// S3 lets a conditional write succeed over a delete marker, so a new node would split the cluster.
		return nil, k.lostError(object, "was deleted")
	}
	if err != nil {
		return nil, err
	}
	var files fileSet
	// The parser's error is left out, because it can quote a secret.
	if json.Unmarshal(text, &files) != nil {
		return nil, k.lostError(object, "is damaged")
	}
	for _, name := range names {
		if files[name] == "" {
			return nil, k.lostError(object, "lacks "+name)
		}
	}
	return files, nil
}

func (k sharedKeys) put(ctx context.Context, object string, files fileSet, o objstore.PutOptions) error {
	text, err := json.Marshal(files)
	if err != nil {
		return err
	}
	_, err = k.store.Put(ctx, k.store.Location().Key(object), objstore.NewBytesBody(text), o)
	return err
}

func (k sharedKeys) lostError(object, fault string) error {
	return fmt.Errorf(`%s in %s %s; restore its first version, as under "Lost or leaked keys" in docs/terraform.md`,
		object, k.store.Location(), fault)
}

func authorityObject(nodes fileSet) string {
	return fmt.Sprintf("%s/%x.json", authoritiesFolder, sha256.Sum256([]byte(nodes[trustFile])))
}

func isKeyPair(certificate, key string) bool {
	_, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	return err == nil
}
