package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/chans"
)

const zoneLabel = "topology.kubernetes.io/zone"

// object has the fields of a Node, a Service or a Pod that the commands read.
type object struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		Type, NodeName string
		Ports          [1]struct{ Port, NodePort int }
	}
	Status struct {
		Addresses    []struct{ Type, Address string }
		LoadBalancer struct {
			Ingress [1]struct{ Hostname, IP string }
		}
	}
}

func (o object) nodeAddress(addressType string) string {
	for _, a := range o.Status.Addresses {
		if a.Type == addressType {
			return a.Address
		}
	}
	return ""
}

// lookup says which of a broker's settings to derive from which objects.
type lookup struct {
	rack                                       bool
	node, namespace, service, host, advertised string
}

func newConfigure() *cobra.Command {
	var l lookup
	cmd := &cobra.Command{
		Use:   "configure FILE",
		Short: "Write a broker's rack and external address to a properties file",
		Args:  usage.ExactArgs(1, "one file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			// A load balancer can take minutes. After the timeout, the pod's status shows the error and Kubernetes tries
			// again.
			ctx, cancel := context.WithTimeout(cmd.Context(), 5*time.Minute)
			defer cancel()
			for {
				text, err := l.properties(func(path string) (object, error) { return getObject(cmd.Context(), path) })
				if err == nil {
					fmt.Fprint(output.Stdout, text)
					return os.WriteFile(args[0], []byte(text), 0o644)
				}
				fmt.Fprintln(output.Stderr, "waiting:", err)
				if !chans.Sleep(ctx, 2*time.Second) {
					return err
				}
			}
		},
	}
	cmd.Flags().StringVar(&l.node, "node", "", "name of the pod's Kubernetes node")
	cmd.Flags().BoolVar(&l.rack, "rack", false, "set broker.rack to the node's zone")
	cmd.Flags().StringVar(&l.service, "service", "", "Service to advertise as the listener EXTERNAL")
	cmd.Flags().StringVar(&l.namespace, "namespace", "", "namespace of that Service")
	cmd.Flags().StringVar(&l.host, "host", "", "host to advertise (default: the load balancer's or the node's)")
	cmd.Flags().StringVar(&l.advertised, "advertised", "", "the other entries of advertised.listeners")
	return cmd
}

// properties returns the settings as a properties file. It gets only the objects that it needs, as the chart grants no
// more.
func (l lookup) properties(get func(path string) (object, error)) (text string, err error) {
	if l.rack {
		node, err := get("nodes/" + l.node)
		if err != nil {
			return "", err
		}
		text = "broker.rack=" + node.Metadata.Labels[zoneLabel] + "\n"
	}
	if l.service == "" {
		return text, nil
	}
	service, err := get("namespaces/" + l.namespace + "/services/" + l.service)
	if err != nil {
		return "", err
	}
	ingress := service.Status.LoadBalancer.Ingress[0]
	host, port := cmp.Or(l.host, ingress.Hostname, ingress.IP), service.Spec.Ports[0].Port
	if service.Spec.Type == "NodePort" {
		if host, port = l.host, service.Spec.Ports[0].NodePort; host == "" {
			node, err := get("nodes/" + l.node)
			if err != nil {
				return "", err
			}
			host = cmp.Or(node.nodeAddress("ExternalIP"), node.nodeAddress("InternalIP"))
		}
	}
	if host == "" {
		return "", fmt.Errorf("the Service %s has no external address yet; see `kubectl describe service %[1]s`", l.service)
	}
	return text + "advertised.listeners=" + l.advertised + ",EXTERNAL://" +
		net.JoinHostPort(host, strconv.Itoa(port)) + "\n", nil
}
