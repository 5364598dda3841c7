package objstore

import (
	"fmt"
	"net"
	"net/url"
	"path"
	"regexp"
	"strings"

	"strandline/metadata/config"
)

// The URL schemes.
const (
	SchemeS3    = "s3"
	SchemeGCS   = "gs"
	SchemeAzure = "azblob"
	SchemeFile  = "file"
	SchemeMem   = "mem"
)

const urlForms = "file:///DIR, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://ACCOUNT/CONTAINER/PREFIX or mem:"

func urlError(raw, why string, a ...any) error {
	return fmt.Errorf("%w %q: %s", ErrInvalidURL, config.RedactURL(raw), fmt.Sprintf(why, a...))
}

// ParseURL parses a store's URL. The errors say what to write instead.
func ParseURL(raw string) (Location, error) {
	scheme, rest, ok := strings.Cut(raw, ":")
	if !ok {
		if strings.HasPrefix(raw, "/") || strings.HasPrefix(raw, ".") {
			return Location{}, urlError(raw, "a directory is written file:///DIR, with an absolute path")
		}
		return Location{}, urlError(raw, "want %s", urlForms)
	}
	switch scheme {
	case SchemeMem:
		if strings.Trim(rest, "/") != "" {
			return Location{}, urlError(raw, "the store in memory is written mem: alone")
		}
		return Location{Scheme: SchemeMem}, nil
	case SchemeFile:
		return parseFileURL(raw, rest)
	case SchemeS3, SchemeGCS:
		return parseBucketURL(raw, scheme, rest)
	case SchemeAzure:
		return parseAzureURL(raw, rest)
	case "gcs":
		return Location{}, urlError(raw, "the scheme is gs, as in gs://BUCKET/PREFIX")
	case "az", "azure", "abfs", "abfss", "wasb", "wasbs":
		return Location{}, urlError(raw, "write azblob://ACCOUNT/CONTAINER/PREFIX")
	case "http", "https":
		return Location{}, urlError(raw, "write s3://BUCKET/PREFIX here and the address in remote.store.endpoint")
	case "s3a", "s3n", "minio", "aws":
		return Location{}, urlError(raw, "the scheme is s3, as in s3://BUCKET/PREFIX")
	}
	return Location{}, urlError(raw, "scheme %q is not known; want %s", scheme, urlForms)
}

func parseFileURL(raw, rest string) (Location, error) {
	dir, ok := strings.CutPrefix(rest, "//")
	if !ok {
		dir = rest
	}
	if host, after, found := strings.Cut(dir, "/"); found && host == "localhost" {
		dir = "/" + after
	}
	if !strings.HasPrefix(dir, "/") {
		return Location{}, urlError(raw, "the path must be absolute, as in file:///var/lib/strandline/tier (three slashes)")
	}
	dir, err := url.PathUnescape(dir)
	if err != nil {
		return Location{}, urlError(raw, "%v; write a percent sign as %%25", err)
	}
	if strings.ContainsAny(rest, "?#") || strings.ContainsRune(dir, 0) {
		return Location{}, urlError(raw, "a directory has no query or fragment; in its name, write ? as %%3F and # as %%23")
	}
	dir = path.Clean(dir)
	if dir == "/" {
		return Location{}, urlError(raw, "the root directory cannot be a store; name a directory")
	}
	return Location{Scheme: SchemeFile, Bucket: dir}, nil
}

// azureContainerPattern matches //ACCOUNT/CONTAINER at the start of a URL's path.
var azureContainerPattern = regexp.MustCompile(`^//[a-z0-9]{3,24}/[a-z0-9][a-z0-9-]{1,61}[a-z0-9](/|$)`)

func parseAzureURL(raw, rest string) (Location, error) {
	if strings.Contains(raw, "?") {
		return Location{}, urlError(raw, "shared access signatures are not supported; use an identity or the account's key")
	}
	if !azureContainerPattern.MatchString(rest) {
		return Location{}, urlError(
			raw,
			"write azblob://ACCOUNT/CONTAINER/PREFIX; an account's name has 3 to 24 lowercase letters and digits, and a container's has 3 to 63, with hyphens",
		)
	}
	l, err := parseBucketURL(raw, SchemeAzure, rest)
	if err != nil {
		return Location{}, err
	}
	container, prefix, _ := strings.Cut(l.Prefix, "/")
	return Location{Scheme: SchemeAzure, Bucket: l.Bucket + "/" + container, Prefix: prefix}, nil
}

func parseBucketURL(raw, scheme, rest string) (Location, error) {
	rest, ok := strings.CutPrefix(rest, "//")
	if !ok || strings.HasPrefix(rest, "/") || rest == "" {
		return Location{}, urlError(raw, "the bucket is missing; write %[1]s://BUCKET or %[1]s://BUCKET/PREFIX", scheme)
	}
	if strings.ContainsAny(rest, "?#") {
		return Location{}, urlError(raw, "options go into the remote.store.* keys, not into the URL")
	}
	bucket, prefix, _ := strings.Cut(rest, "/")
	if strings.Contains(bucket, "@") {
		return Location{}, urlError(raw,
			"credentials go into remote.store.access.key.id and remote.store.secret.access.key")
	}
	if strings.Contains(bucket, ":") {
		return Location{}, urlError(raw, "the host goes into remote.store.endpoint; write %s://BUCKET/PREFIX", scheme)
	}
	if err := checkBucketName(bucket); err != "" {
		return Location{}, urlError(raw, "bucket %q %s", bucket, err)
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		if err := ValidateKey(prefix); err != nil {
			return Location{}, urlError(raw, "prefix: %v", err)
		}
	}
	return Location{Scheme: scheme, Bucket: bucket, Prefix: prefix}, nil
}

// checkBucketName returns what is wrong with a bucket's name, or "". Old
// buckets may have capitals and underscores; they are let through.
func checkBucketName(b string) string {
	if len(b) < 3 || len(b) > 255 {
		return "must have 3 to 63 characters"
	}
	for _, r := range b {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '-', r == '.', r == '_':
		default:
			return fmt.Sprintf("has the character %q", r)
		}
	}
	if net.ParseIP(b) != nil {
		return "looks like an address; it goes into remote.store.endpoint"
	}
	return ""
}
