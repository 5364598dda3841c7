package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/broker/extension"
	"strandline/broker/group"
	"strandline/broker/security/authorizer"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

func TestAListOfOneTopicsGroupsTellsNoMoreThanTheirOffsets(t *testing.T) {
	var k *kit
	k = newKit(t, nil, func(cfg *api.Config) {
		cfg.Authorizer = authorizer.New(config.Broker{Authorizer: true},
			func() access.Table[access.ACL] { return k.Image().Access().ACLs }, nil)
		cfg.Authorizer.MarkLoaded()
	})
	change := func(r command.Record) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.apply(r)
	}
	change(command.FeatureSet{Name: image.VersionFeature, Level: command.Level})
	allow := func(resource access.ResourceType, pattern access.PatternType, name string) {
		change(command.AccessChanged{Rows: []access.Row{access.ACL{
			Resource:   resource,
			Pattern:    pattern,
			Name:       name,
			Principal:  api.Anonymous,
			Host:       "*",
			Operation:  access.Describe,
			Permission: access.Allow,
		}.Row()}})
	}
	k.groups.list = []group.Listing{
		{GroupID: "own-reader", Use: group.HasOffsets},
		{GroupID: "own-running", Use: group.PossibleUse},
		{GroupID: "own-other"},
		{GroupID: "secret-reader", Use: group.HasOffsets},
		{GroupID: "secret-other"},
	}
	c := k.dial()
	list := func(topic string) (names []string) { // a plus marks a known reader
		req := kmsg.NewPtrListGroupsRequest()
		if topic != "" {
			req.UnknownTags.Set(extension.Tag, []byte(topic))
		}
		for _, g := range ask[*kmsg.ListGroupsResponse](c, req, 5).Groups {
			if extension.TagOf(&g.UnknownTags) != nil {
				g.Group += "+"
			}
			names = append(names, g.Group)
		}
		return names
	}
	allow(access.Group, access.Prefixed, "own-")
	list("t")
	require.Equal(t, group.ListFilter{}, k.groups.asked, "the topic is forbidden")

	allow(access.Topic, access.Literal, "t")
	require.Equal(t, []string{"own-reader+", "own-running"}, list("t"))
	require.Equal(t, group.ListFilter{Topic: "t"}, k.groups.asked)
	require.Equal(t, []string{"own-reader", "own-running", "own-other"}, list(""))

	allow(access.Cluster, access.Literal, access.ClusterName)
	require.Equal(t, []string{"own-reader+", "own-running", "secret-reader", "secret-other"}, list("t"))
}
