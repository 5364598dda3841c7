package security

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/chans"
	"strandline/internal/textfile"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/drivers"
)

const fetchHelp = `Write the authority, and the files of the administrator and of Prometheus, of a cluster of
the AWS module to DIR (default: security). It uses your AWS credentials, and waits for the
first broker. "security init DIR --client NAME" then adds clients.`

func newFetchCommand() *cobra.Command {
	var bucket bucketFlags
	cmd := &cobra.Command{
		Use:     "fetch URL [DIR]",
		Short:   "Download the administrator's files of a cluster on AWS",
		Long:    fetchHelp,
		Example: "  strandline security fetch s3://keys-strandline-1234 --region us-east-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			o := options{clients: []string{"prometheus"}, days: authorityDays}
			if len(args) == 0 || len(args) > 2 {
				return usage.Errorf("want the URL of the bucket with the keys, and at most one folder")
			}
			if err := o.applyArgs(args[1:], nil); err != nil {
				return err
			}
			ca, err := bucket.await(cmd, args[0], sharedKeys.readAuthority)
			if err != nil {
				return err
			}
			if err := writeClientFolders(o, ca); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "export STRANDLINE_COMMAND_CONFIG=%s\n",
				output.ShellQuote(filepath.Join(o.dir, adminName, clientFile)))
			return err
		},
	}
	bucket.addTo(cmd.Flags())
	return cmd
}

// writeClientFolders writes the folder ca, and then does what `security init` would do with it.
func writeClientFolders(o options, ca fileSet) error {
	trustStores, _ := fs.Glob(os.DirFS(o.dir), "*/"+trustFile)
	for _, name := range append(trustStores, authorityFile) {
		kept, err := textfile.Read(filepath.Join(o.dir, name))
		if err == nil && !strings.Contains(kept, ca["ca/"+trustFile]) {
			return fmt.Errorf("%s belongs to another cluster; name a new folder after the URL", filepath.Join(o.dir, name))
		}
	}
	if _, err := createMissingFiles(o.dir, ca.only(sharedAuthorityFiles)); err != nil {
		return err
	}
	setup, err := loadSetup(o, time.Now())
	if err != nil {
		return err
	}
	files, err := setup.planFiles()
	if err != nil {
		return err
	}
	_, err = createMissingFiles(o.dir, files)
	return err
}

// newAgreeCommand is a step of the install script in terraform/modules/machines. The AWS CLI cannot take its place,
// because older images have one without conditional writes.
func newAgreeCommand() *cobra.Command {
	bucket := bucketFlags{waitsForRights: true}
	var nodes []string
	var trustPath string
	cmd := &cobra.Command{
		Use:    "agree URL DIR",
		Short:  "Write the files that all nodes share to DIR; the first node makes them",
		Hidden: true,
		Args:   usage.ExactArgs(2, "the URL of the bucket with the keys, and an empty folder"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o := options{days: authorityDays}
			if err := o.applyArgs(args[1:], nodes); err != nil {
				return err
			}
			get, err := nodeFilesSource(o, trustPath)
			if err != nil {
				return err
			}
			files, err := bucket.await(cmd, args[0], get)
			if err != nil {
				return err
			}
			_, err = createMissingFiles(o.dir, files.only(sharedNodeFiles))
			return err
		},
	}
	bucket.addTo(cmd.Flags())
	cmd.Flags().StringArrayVar(&nodes, "node", nil,
		"a voter, as in security init; all nodes get the first one's certificate, so give it all names")
	cmd.Flags().StringVar(&trustPath, "trust", "",
		"the `FILE` with the authority's certificate, if this node has data; it then makes no keys and takes no others")
	return cmd
}

// fileSource gets files from the bucket.
type fileSource func(sharedKeys, context.Context) (fileSet, error)

func nodeFilesSource(o options, trustPath string) (fileSource, error) {
	if trustPath != "" {
		trusted, err := textfile.Read(trustPath)
		return func(k sharedKeys, ctx context.Context) (fileSet, error) { return k.rejoin(ctx, trusted) }, err
	}
	p, err := propose(o)
	return func(k sharedKeys, ctx context.Context) (fileSet, error) { return k.agree(ctx, p) }, err
}

// propose makes keys in memory, so the authority's key never reaches a node's disk.
func propose(o options) (proposal, error) {
	setup, err := loadSetup(o, time.Now())
	if err != nil {
		return proposal{}, err
	}
	files, err := setup.planFiles()
	if err != nil {
		return proposal{}, err
	}
	planned := fileSet{}
	for _, f := range files {
		planned[f.name] = string(f.content)
	}
	p := proposal{nodes: fileSet{}, authority: fileSet{}}
	for _, name := range sharedNodeFiles {
		p.nodes[name] = planned[setup.nodes[0].folder()+"/"+name]
	}
	for _, name := range sharedAuthorityFiles {
		p.authority[name] = planned[name]
	}
	return p, nil
}

// bucketFlags say how to reach the bucket with the keys.
type bucketFlags struct {
	region  string
	timeout time.Duration
	// waitsForRights is for a new instance, whose role can take minutes to work.
	waitsForRights bool
}

const bucketPause = 5 * time.Second

func (b *bucketFlags) addTo(flags *pflag.FlagSet) {
	flags.StringVar(&b.region, "region", "", "the bucket's region (default: that of your AWS settings)")
	usage.DurationVar(flags, &b.timeout, "timeout", 10*time.Minute, "how long to wait for the keys")
}

// await opens the bucket, and asks it until it gives the files.
func (b bucketFlags) await(cmd *cobra.Command, url string, get fileSource) (fileSet, error) {
	if !strings.HasPrefix(url, objstore.SchemeS3+"://") {
		return nil, usage.Errorf("want a URL like s3://BUCKET first")
	}
	var marker atomic.Bool
	store, err := drivers.OpenGuarded(cmd.Context(), drivers.Config{
		URL:      url,
		Region:   b.region,
		Answered: func(_ *http.Request, r *http.Response) { marker.Store(r.Header.Get("X-Amz-Delete-Marker") == "true") },
	}, objstore.DefaultGuardConfig())
	if err != nil {
		return nil, err
	}
	defer func() { _ = store.Close() }()
	return b.repeat(cmd, sharedKeys{store, marker.Load}, get)
}

var errNoKeysBucket = fmt.Errorf("%w; `terraform output fetch_admin_files` has the URL", objstore.ErrNoBucket)

// repeat calls get until it succeeds, fails for good, or the time is up. It prints each new reason for the wait.
func (b bucketFlags) repeat(cmd *cobra.Command, keys sharedKeys, get fileSource) (fileSet, error) {
	end := time.Now().Add(b.timeout)
	var shown error
	for {
		files, err := get(keys, cmd.Context())
		if errors.Is(err, objstore.ErrNoBucket) { // the store's own remedy names remote.store.url
			return nil, errNoKeysBucket
		}
		if !b.mayPass(err) || !time.Now().Before(end) {
			return files, err
		}
		if shown == nil || errors.Is(err, errNoKeys) != errors.Is(shown, errNoKeys) {
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", reasonToWait(err))
			shown = err
		}
		if !chans.Sleep(cmd.Context(), min(bucketPause, time.Until(end))) {
			return nil, err
		}
	}
}

// reasonToWait words an error that may pass.
func reasonToWait(err error) string {
	if unseen, ok := errors.AsType[unseenError](err); ok {
		return "the store does not find " + unseen.object + ", which can pass in a new bucket"
	}
	return err.Error()
}

// mayPass reports whether waiting can end the error.
func (b bucketFlags) mayPass(err error) bool {
	return errors.Is(err, errNoKeys) || errors.As(err, new(unseenError)) || objstore.IsRetriable(err) ||
		(b.waitsForRights && errors.Is(err, objstore.ErrAccess))
}
