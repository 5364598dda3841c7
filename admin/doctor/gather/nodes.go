package gather

import (
	"cmp"
	"context"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/doctor"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// readNodeConfigs gives each node its Config or its ConfigError.
func (r reader) readNodeConfigs(ctx context.Context, seed kmsg.Requestor) {
	ctx, cancel := context.WithTimeout(ctx, r.stepTimeout)
	defer cancel()
	// A denied request would put a warning into the audit log.
	denied := client.DeniesBrokerConfigs(ctx, seed)
	controllers := sync.OnceValues(func() (all report.ControllerConfigs, err error) {
		err = client.GetStatusFrom(ctx, seed, report.ControllerConfigsPath, &all)
		return all, err
	})
	var asking sync.WaitGroup
	for i := range r.facts.Nodes {
		switch n := &r.facts.Nodes[i]; {
		case denied:
			n.ConfigError = needsDescribeConfigs
		case n.ConfigError != "":
		case n.Broker:
			asking.Go(func() { n.Config, n.ConfigError = r.brokerConfig(ctx, n.ID) })
		default:
			asking.Go(func() {
				all, err := controllers()
				n.Config, n.ConfigError = controllerConfig(all, err, n.ID)
			})
		}
	}
	asking.Wait()
}

func (r reader) brokerConfig(ctx context.Context, id cluster.BrokerID) (_ *config.Layers, reason string) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id))},
	}
	resp, err := req.RequestWith(ctx, r.conn.Broker(int(id)))
	if err != nil {
		return nil, reasonOf(err)
	}
	if len(resp.Resources) != 1 {
		return nil, noAnswer
	}
	answer := resp.Resources[0]
	if err := client.ResponseError(answer.ErrorCode, answer.ErrorMessage); err != nil {
		return nil, reasonOf(err)
	}
	var settings []report.ConfigSetting
	for _, c := range answer.Configs {
		for _, s := range c.ConfigSynonyms {
			if s.Name == c.Name {
				settings = append(settings, report.ConfigSetting{Key: s.Name, Value: s.Value, Source: config.Source(s.Source)})
			}
		}
	}
	return layersOf(settings), ""
}

// controllerConfig picks one node from the answer or the error of report.ControllerConfigsPath.
func controllerConfig(all report.ControllerConfigs, err error, id cluster.BrokerID) (_ *config.Layers, reason string) {
	if err != nil {
		return nil, reasonOf(err)
	}
	if settings, answered := all.Nodes[id]; answered {
		return layersOf(settings), ""
	}
	for _, u := range all.Unanswered {
		if u.Broker == id {
			return nil, u.Error
		}
	}
	return nil, noAnswer
}

func layersOf(settings []report.ConfigSetting) *config.Layers {
	layers := &config.Layers{Broker: map[string]string{}, Cluster: map[string]string{}, Static: map[string]string{}}
	for _, s := range settings {
		value := *cmp.Or(s.Value, new(doctor.Hidden))
		switch s.Source {
		case config.SourceDynamicBroker:
			layers.Broker[s.Key] = value
		case config.SourceDynamicAll:
			layers.Cluster[s.Key] = value
		case config.SourceStatic:
			layers.Static[s.Key] = value
		}
	}
	return layers
}
