package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// afterStarts returns the metadata of a cluster without ACLs, in which broker 1 has started with each of these settings.
func afterStarts(t *testing.T, starts ...config.Broker) *image.Image {
	img := image.Empty()
	for i, b := range starts {
		registered := command.BrokerRegistered{ID: 1, Features: map[string]request.FeatureRange{}}
		ClosureOf(img, &b).AddTo(registered.Features)
		records := []command.Record{registered}
		if i == 0 {
			records = []command.Record{command.ControllerStarted{Node: 1}, registered}
		}
		var err error
		img, _, err = img.Apply(image.Position{Index: uint64(i + 1), Term: 1},
			command.Command{Level: 1, ControllerEpoch: 1, Sequence: uint64(i), Records: records})
		require.NoError(t, err)
	}
	return img
}

func imageOf(t *testing.T, records ...command.Record) *image.Image {
	return images.Of(t, append([]command.Record{command.ControllerStarted{Node: 1}}, records...)...)
}

func TestInheritedClosedRecordsStayOnLoopback(t *testing.T) {
	img := imageOf(t, image.ClosingRecords()...)
	for keys, want := range map[string]error{"": nil, "listeners=PLAINTEXT://h:9092": ErrClosedRecordsInherited} {
		b, _, err := config.ParseBroker(keysOf(keys))
		require.NoError(t, err)
		require.ErrorIs(t, CheckACLsEnforced(img, &b), want)
	}
}

func TestABrokerThatHadAnAuthorizerOpensOnlyOnPurpose(t *testing.T) {
	parse := func(text string) config.Broker {
		b, _, err := config.ParseBroker(keysOf("node.id=1 " + text))
		require.NoError(t, err)
		return b
	}
	const authorizer = "authorizer.class.name=" + config.StandardAuthorizer + " super.users=User:ANONYMOUS"
	var (
		local      = parse("")
		exposed    = parse("listeners=PLAINTEXT://h:9092")
		closed     = parse("listeners=PLAINTEXT://h:9092 " + authorizer)
		permissive = parse("listeners=PLAINTEXT://h:9092 allow.everyone.if.no.acl.found=true " + authorizer)
		reportOnly = parse("listeners=PLAINTEXT://h:9092 authorizer.report.only=true " + authorizer)
	)
	for name, c := range map[string]struct {
		before []config.Broker
		now    config.Broker
		want   error
	}{
		"a first start":          {nil, exposed, nil},
		"always open":            {[]config.Broker{exposed}, exposed, nil},
		"lost settings":          {[]config.Broker{closed}, exposed, ErrAuthorizerLost},
		"nothing was protected":  {[]config.Broker{permissive}, exposed, nil},
		"on loopback":            {[]config.Broker{closed}, local, nil},
		"by way of loopback":     {[]config.Broker{closed, local}, exposed, ErrAuthorizerLost},
		"the remedy":             {[]config.Broker{closed}, reportOnly, nil},
		"open after that remedy": {[]config.Broker{closed, reportOnly}, exposed, nil},
	} {
		require.ErrorIs(t, CheckACLsEnforced(afterStarts(t, c.before...), &c.now), c.want, name)
	}
}

func TestLoginsProtectRecordsThatNoACLNames(t *testing.T) {
	b := config.Broker{
		Authorizer:        true,
		AllowIfNoACL:      true,
		Listeners:         []config.Endpoint{{Name: "CLIENT"}},
		SecurityProtocols: map[string]string{"CLIENT": config.SASLSSL},
	}
	require.Equal(t, image.ClosedByAuthorizer, ClosureOf(image.Empty(), &b))
}

func TestABrokerThatHadLoginsOpensOnlyOnPurpose(t *testing.T) {
	parse := func(text string) config.Broker {
		b, _, err := config.ParseBroker(keysOf("node.id=1 " + text))
		require.NoError(t, err)
		return b
	}
	const (
		scram      = "sasl.enabled.mechanisms=SCRAM-SHA-512 "
		sasl       = scram + "listeners=SASL_PLAINTEXT://h:9094"
		tls        = "listeners=SSL://h:9094 ssl.keystore.location=k ssl.truststore.location=t ssl.client.auth="
		authorizer = " authorizer.class.name=" + config.StandardAuthorizer
		remedy     = authorizer + " authorizer.report.only=true super.users=User:ANONYMOUS"
	)
	var (
		local   = parse("")
		exposed = parse("listeners=PLAINTEXT://h:9092")
		logins  = parse(sasl)
		both    = parse(sasl + ",PLAINTEXT://h:9092")
		closed  = parse(sasl + authorizer)
		hidden  = parse(scram + "listeners=SASL_PLAINTEXT://localhost:1")
		leaving = parse(sasl + ",PLAINTEXT://h:9092 node.security.transition=dial")
	)
	type starts = []config.Broker
	for name, c := range map[string]struct {
		before starts
		now    config.Broker
		want   error
	}{
		"the same settings":       {starts{logins}, logins, nil},
		"lost settings":           {starts{logins}, exposed, ErrLoginsLost},
		"a listener beside them":  {starts{logins}, both, ErrLoginsLost},
		"an open registry":        {starts{logins}, parse("schema.registry.listeners=http://:8081"), ErrLoginsLost},
		"plaintext on loopback":   {starts{logins}, parse(sasl + ",PLAINTEXT://localhost:9092"), nil},
		"certificates instead":    {starts{logins}, parse(tls + "required"), nil},
		"optional certificates":   {starts{parse(tls + "required")}, parse(tls + "requested"), ErrLoginsLost},
		"never closed":            {starts{local, exposed, both}, exposed, nil},
		"on loopback":             {starts{logins}, local, nil},
		"by way of loopback":      {starts{logins, local}, exposed, ErrLoginsLost},
		"back from loopback":      {starts{logins, local}, logins, nil},
		"open after the remedy":   {starts{logins, parse("listeners=PLAINTEXT://h:9092" + remedy)}, exposed, nil},
		"ACLs that only report":   {starts{parse(sasl + remedy)}, exposed, ErrLoginsLost},
		"a rolling opening":       {starts{logins}, leaving, nil},
		"after a rolling opening": {starts{logins, leaving}, exposed, nil},
		"a forgotten transition":  {starts{parse(sasl + " node.security.transition=dial")}, exposed, ErrLoginsLost},

		"only the authorizer is lost":  {starts{closed}, logins, ErrAuthorizerLost},
		"the same by way of loopback":  {starts{closed, hidden}, logins, ErrAuthorizerLost},
		"the same in a transition":     {starts{closed}, leaving, ErrAuthorizerLost},
		"the authorizer is taken away": {starts{closed, parse(sasl + remedy)}, logins, nil},
	} {
		require.ErrorIs(t, CheckACLsEnforced(afterStarts(t, c.before...), &c.now), c.want, name)
	}
	require.ErrorContains(t, CheckACLsEnforced(afterStarts(t, logins), &both), "at PLAINTEXT://h:9092.")
}
