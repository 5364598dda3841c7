package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

// requireNoCluster fails if p, or a place around it, is a cluster's store. It returns the
// places that it may not list, because credentials are often limited to one prefix.
func requireNoCluster(ctx context.Context, p place) (unchecked []place, _ error) {
	for more := true; more; p, more = p.parent() {
		// The name of an owner object is its generation, with leading zeros.
		owner, err := firstKey(ctx, p, location.OwnerPrefix(p.location)+"0")
		switch {
		case errors.Is(err, objstore.ErrAccess):
			unchecked = append(unchecked, p)
		case err != nil:
			return nil, err
		case owner != "":
			return nil, fmt.Errorf("%s is a cluster's store, as its object %s shows; choose a URL outside it", p.url(), owner)
		}
	}
	return unchecked, nil
}

func requireEmpty(ctx context.Context, folder place) error {
	key, err := firstKey(ctx, folder, folder.location.Key(""))
	if err == nil && key != "" {
		return fmt.Errorf("%s is not empty: the store lists %s", folder.url(), key)
	}
	return err
}

// firstKey returns the first key with the prefix, or "".
func firstKey(ctx context.Context, p place, prefix string) (string, error) {
	store, err := p.open(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = store.Close() }()
	for info, err := range store.List(ctx, prefix, "") {
		return info.Key, err
	}
	return "", nil
}

// deleteFolder removes a folder that requireEmpty has accepted. Nothing may write there any more.
// The rights to list and abort uploads are optional, so their lack goes to warn.
func deleteFolder(ctx context.Context, folder place, warn func(error)) error {
	if !folder.location.IsBucket() {
		return os.RemoveAll(folder.location.Bucket)
	}
	store, err := folder.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }()
	prefix := folder.location.Key("")
	var problems []error
	if err := deleteObjects(ctx, store, prefix); err != nil {
		problems = append(problems, fmt.Errorf("delete the folder's objects by hand: %w", err))
	}
	if err := abortUploads(ctx, store, prefix); err != nil {
		err = fmt.Errorf("unfinished uploads may remain in the folder: %w", err)
		if objstore.IsRefused(err) {
			warn(err)
		} else {
			problems = append(problems, err)
		}
	}
	return errors.Join(problems...)
}

// deleteObjects does not trust the store to list only the prefix.
func deleteObjects(ctx context.Context, store objstore.Store, prefix string) error {
	var keys []string
	for info, err := range store.List(ctx, prefix, "") {
		if err != nil {
			return err
		}
		if strings.HasPrefix(info.Key, prefix) {
			keys = append(keys, info.Key)
		}
	}
	return store.Delete(ctx, keys...)
}

// abortUploads lists the unfinished uploads of the whole bucket too, because MinIO lists none by their folder.
func abortUploads(ctx context.Context, store objstore.Store, prefix string) error {
	isOurs := func(key string) bool { return strings.HasPrefix(key, prefix) }
	if _, err := objstore.AbortUploads(ctx, store, prefix, isOurs); err != nil {
		return err
	}
	_, err := objstore.AbortUploads(ctx, store, "", isOurs)
	if e, ok := errors.AsType[*objstore.Error](err); ok && e.Op == objstore.VerbListUploads && objstore.IsRefused(err) {
		return nil // credentials are often limited to one prefix
	}
	return err
}
