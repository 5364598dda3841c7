package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/metadata/config"
)

const AdminURLHint = "give its URL with --admin or " + AdminEnv

var ErrNoAdminListener = errors.New("has no admin listener")

// IsAdminURL reports whether address is a well-formed URL for an admin listener.
func IsAdminURL(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// FindAdminListener sets fl.Admin to the address that the broker reports, unless the user
// gave one.
func (fl *Flags) FindAdminListener(ctx context.Context, adm *kadm.Client) error {
	meta, err := adm.BrokerMetadata(ctx)
	if err != nil || fl.Admin != "" {
		return err
	}
	if len(meta.Brokers) == 0 {
		return &KafkaError{
			Kafka:    kerr.BrokerNotAvailable,
			Sentence: fl.Bootstrap + " lists no running broker; try again in a moment",
		}
	}
	address := func(b kadm.BrokerDetail) string { return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) }
	named := slices.IndexFunc(meta.Brokers, func(b kadm.BrokerDetail) bool {
		return slices.Contains(fl.Seeds, address(b))
	})
	broker := meta.Brokers[max(named, 0)]
	described, err := adm.DescribeBrokerConfigs(ctx, broker.NodeID)
	if err != nil {
		return err
	}
	listeners := ""
	for _, r := range described {
		if r.Err != nil {
			return fmt.Errorf("asking %s for admin.listeners: %w", address(broker), r.Err)
		}
		if i := slices.IndexFunc(r.Configs, func(c kadm.Config) bool { return c.Key == "admin.listeners" }); i >= 0 {
			listeners = r.Configs[i].MaybeValue()
		}
	}
	_, local := fl.cluster.local.Load(address(broker))
	if fl.Admin, err = chooseAdminListener(listeners, broker.Host, local); err != nil {
		return &ExplainedError{Err: fmt.Errorf("the broker at %s %w", address(broker), err)}
	}
	return nil
}

// chooseAdminListener picks the entry of a broker's admin.listeners that this machine can reach.
func chooseAdminListener(listeners, brokerHost string, brokerIsLocal bool) (string, error) {
	why := fmt.Errorf("%w; this command needs a Strandline broker with admin.listeners set", ErrNoAdminListener)
	for listener := range strings.SplitSeq(listeners, ",") {
		u, err := url.Parse(strings.TrimSpace(listener))
		if err != nil || u.Port() == "" {
			continue
		}
		switch ip := net.ParseIP(u.Hostname()); {
		case u.Port() == "0":
			why = errors.New("does not report the port of its admin listener; " + AdminURLHint)
		case u.Hostname() == "" || ip.IsUnspecified():
			return u.Scheme + "://" + net.JoinHostPort(brokerHost, u.Port()), nil
		case !brokerIsLocal && (ip.IsLoopback() || strings.EqualFold(u.Hostname(), "localhost")):
			why = fmt.Errorf(
				"has its admin listener on loopback only (%s); run this command on that machine, add a reachable address to admin.listeners, or open a tunnel and %s",
				u,
				AdminURLHint,
			)
		default:
			return u.Scheme + "://" + u.Host, nil
		}
	}
	return "", why
}

// adminURLSelectsCluster reports whether the admin URL, rather than the bootstrap address, decides which cluster is
// meant, because the URL came from a source with higher precedence.
func (fl *Flags) adminURLSelectsCluster() bool { return fl.bootstrapFrom < min(fl.adminFrom, fromFile) }

// verifyAdminCluster checks that the admin URL and the bootstrap server belong to the same cluster. Otherwise a user
// who selects a cluster by its admin URL could act on the default cluster by mistake.
func (conn *Connection) verifyAdminCluster(ctx context.Context) error {
	c := conn.Flags
	if !c.adminURLSelectsCluster() || c.adminConfirmed.Load() {
		return nil
	}
	if err := conn.Ping(ctx); err != nil { // connecting records the cluster id
		return err
	}
	// Query the invalid topic name "." to get a short response; only its cluster id header matters.
	if err := c.GetFromAdmin(ctx, "/tier/status?topic=.", new(any)); err != nil &&
		!errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	c.adminConfirmed.Store(true)
	return nil
}

// resolveAdminListener finds the admin listener and the cluster id to expect from it.
func (fl *Flags) resolveAdminListener(ctx context.Context) error {
	if fl.Admin != "" && (fl.cluster.id() != "" || fl.adminURLSelectsCluster() || fl.bootstrapSilent.Load()) {
		return nil
	}
	err := fl.WithAdmin(ctx, fl.FindAdminListener)
	if fl.adminFrom == fromFlag && ctx.Err() == nil && errors.As(err, new(*net.OpError)) {
		fl.Notef("warning: %s does not answer; showing the cluster at --admin %s", fl.Bootstrap, config.RedactURL(fl.Admin))
		fl.bootstrapSilent.Store(true)
		return nil
	}
	return err
}

// checkClusterID rejects an answer from the admin listener of another cluster. Older
// brokers send no id, so they are trusted only at an address that the user chose.
func (fl *Flags) checkClusterID(id string) error {
	switch want := fl.cluster.id(); {
	case want == "", id == want:
		return nil
	case id != "":
		return &ExplainedError{
			Err: fmt.Errorf(
				"the admin listener %s belongs to cluster %s, but %s belongs to cluster %s; --admin or %s must name a broker of the same cluster",
				config.RedactURL(fl.Admin),
				output.SafeName(id),
				fl.Bootstrap,
				output.SafeName(want),
				AdminEnv,
			),
		}
	case fl.adminFrom < fl.bootstrapFrom:
		return &ExplainedError{
			Err: fmt.Errorf(
				"%s does not say which cluster it belongs to; if it is the admin listener of %s, confirm that with --admin",
				config.RedactURL(fl.Admin), fl.Bootstrap),
		}
	}
	return nil
}

// GetFromAdmin reads one status response from the admin listener.
func (fl *Flags) GetFromAdmin(ctx context.Context, path string, into any) error {
	if fl.security.Dial != nil {
		return ErrStatusUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, fl.Timeout)
	defer cancel()
	if err := fl.resolveAdminListener(ctx); err != nil {
		return err
	}
	defer fl.NoteIfSlow("an answer from the admin listener " + config.RedactURL(fl.Admin))()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(fl.Admin, "/")+path, nil)
	if err != nil {
		return usage.Errorf("--admin %s: %w", config.RedactURL(fl.Admin), err)
	}
	var body []byte
	resp, err := fl.DoAdminRequest(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, 256<<20))
	}
	switch {
	case errors.As(err, new(*ExplainedError)):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return &ExplainedError{
			Err: fmt.Errorf(
				"%s: the admin listener %s did not answer in time; raise --timeout, or if it has another address, %s",
				kerr.RequestTimedOut.Message, config.RedactURL(fl.Admin), AdminURLHint),
		}
	case err != nil:
		return &ExplainedError{
			Err: fmt.Errorf("no admin listener answers at %s; if it has another address, %s: %w",
				config.RedactURL(fl.Admin), AdminURLHint, err),
		}
	case resp.StatusCode != http.StatusOK && (resp.StatusCode != http.StatusNotFound || !req.URL.Query().Has("topic")):
		return fmt.Errorf("%s: %s: %.200s", req.URL.Redacted(), resp.Status, strings.TrimSpace(string(body)))
	}
	if err := fl.checkClusterID(resp.Header.Get(report.ClusterIDHeader)); err != nil {
		return err
	}
	fl.Stale = resp.Header.Get(report.StaleHeader) != ""
	if resp.StatusCode == http.StatusNotFound {
		return TopicError(req.URL.Query().Get("topic"), kerr.UnknownTopicOrPartition)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%s is not a broker's admin listener: %w", req.URL.Redacted(), err)
	}
	return nil
}
