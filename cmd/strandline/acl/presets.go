package acl

import (
	"slices"

	"strandline/admin/client"
	"strandline/admin/usage"
	"strandline/metadata/access"
)

// producerConsumerACLs gives the ACLs of --producer and --consumer in Kafka's kafka-acls, and
// those of --transactions and --table.
func (g *grantFlags) producerConsumerACLs() (acls []access.ACL, _ error) {
	switch {
	case g.table && g.topics == nil:
		return nil, usage.Errorf("--table needs --topic")
	case !g.table && (g.producer || g.consumer) != (g.topics != nil):
		return nil, usage.Errorf("--topic goes with --producer or --consumer, and both need it")
	case g.consumer && g.groups == nil:
		return nil, usage.Errorf("--consumer needs --group")
	case g.transactions && g.txnIDs == nil:
		return nil, usage.Errorf("--transactions needs --transactional-id")
	case g.groups != nil && !g.consumer && !g.transactions:
		return nil, usage.Errorf("--group needs --consumer or --transactions")
	case g.txnIDs != nil && !g.producer && !g.transactions:
		return nil, usage.Errorf("--transactional-id needs --producer or --transactions")
	}
	if g.producer {
		acls = aclsFor(access.Topic, g.pattern(), g.topics, access.Write, access.Describe, access.Create)
	}
	if g.consumer {
		acls = append(acls, aclsFor(access.Topic, g.pattern(), g.topics, access.Read, access.Describe)...)
	}
	if g.table {
		acls = append(acls, g.tableWriterACLs()...)
	}
	return slices.Concat(acls, aclsFor(access.Group, g.pattern(), g.groups, access.Read),
		aclsFor(access.TransactionalID, g.pattern(), g.txnIDs, access.Write, access.Describe)), nil
}

// tableWriterACLs returns the ACLs that an Iceberg table writer needs to read the topics and their schemas, check
// whether the topics are compacted, and commit its offsets.
func (g *grantFlags) tableWriterACLs() []access.ACL {
	acls := aclsFor(access.Topic, g.pattern(), g.topics, access.Read, access.Describe, access.DescribeConfigs)
	for _, topic := range g.topics {
		pattern := g.pattern()
		if topic == access.Wildcard {
			topic, pattern = "", access.Prefixed
		}
		acls = append(acls, aclsFor(access.Group, pattern, []string{client.TableWriterGroupID(topic)}, access.Read)...)
	}
	return acls
}

// kafkaStreamsACLs returns the ACLs for a Kafka Streams application. Internal topics and transactional ids match by a
// prefix that ends in a hyphen, so that the application "pay" gets no rights on the topic "payroll".
func (g *grantFlags) kafkaStreamsACLs() []access.ACL {
	own := []string{g.streams + "-"}
	return slices.Concat(
		aclsFor(access.Topic, access.Prefixed, own, access.Read, access.Write, access.Create, access.Delete,
			access.DescribeConfigs),
		aclsFor(access.Group, access.Literal, []string{g.streams}, access.Read),
		aclsFor(access.TransactionalID, access.Prefixed, own, access.Write),
		aclsFor(access.Topic, g.pattern(), g.inputs, access.Read),
		aclsFor(access.Topic, g.pattern(), g.outputs, access.Write),
	)
}

// kafkaConnectACLs returns the ACLs for Kafka Connect workers and their connectors, including exactly-once sources.
func (g *grantFlags) kafkaConnectACLs() ([]access.ACL, error) {
	switch {
	case len(g.storage) < 3:
		return nil, usage.Errorf(
			"--connect needs --storage-topic three times: for config.storage.topic, offset.storage.topic and status.storage.topic",
		)
	case g.inputs != nil && g.connectors == nil:
		return nil, usage.Errorf("--input needs --connector, because each sink connector has its own group")
	}
	acls := slices.Concat(
		aclsFor(access.Topic, access.Literal, g.storage, access.Read, access.Write, access.Create, access.DescribeConfigs),
		aclsFor(access.Group, access.Literal, []string{g.connect}, access.Read),
		aclsFor(access.TransactionalID, access.Literal, []string{"connect-cluster-" + g.connect}, access.Write),
		aclsFor(access.Topic, g.pattern(), g.inputs, access.Read),
		aclsFor(access.Topic, g.pattern(), g.outputs, access.Write, access.Create),
	)
	for _, name := range g.connectors {
		// A sink connector needs Delete on its group to reset its offsets. A source connector's tasks use the transactional
		// ids "<id>-<task number>", and altering its offsets uses "<id>" alone.
		id := g.connect + "-" + name
		acls = slices.Concat(acls,
			aclsFor(access.Group, access.Literal, []string{"connect-" + name}, access.Read, access.Delete),
			aclsFor(access.TransactionalID, access.Literal, []string{id}, access.Write),
			aclsFor(access.TransactionalID, access.Prefixed, []string{id + "-"}, access.Write))
	}
	return acls, nil
}
