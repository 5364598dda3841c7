package config

import (
	"cmp"
	"net/url"
	"strings"
)

// OIDC holds the settings of the console's single sign-on.
type OIDC struct {
	Issuer, ClientID, ClientSecret, PrincipalClaim string

	GroupsClaim string   // "": logins have no groups
	Scopes      []string // besides those that PrincipalClaim needs
}

// Wanted reports whether a key without a default is set.
func (o OIDC) Wanted() bool {
	return o.Issuer != "" || o.ClientID != "" || o.ClientSecret != "" || o.GroupsClaim != "" || len(o.Scopes) > 0
}

const (
	oidcIssuerKey    = "console.oidc.issuer.url"
	oidcDefaultClaim = "sub"
)

func oidcKeys() []Key {
	return []Key{
		optionalKey(oidcIssuerKey, String, nil,
			"Issuer of the OpenID Connect provider for the console's single sign-on, exactly as its tokens spell it.").
			notInKafka().holdingURL(),
		optionalKey("console.oidc.client.id", String, nil,
			"The console's client id at that provider. Single sign-on is off without it.").notInKafka(),
		optionalKey("console.oidc.client.secret", Password, nil,
			"Secret of that client. A public client has none.").notInKafka(),
		defineKey("console.oidc.principal.claim", String, oidcDefaultClaim, nil,
			"Claim that names the user, as User:oidc:CLAIM. Choose one that users cannot edit. email needs email_verified.").
			notInKafka(),
		optionalKey(OIDCGroupsClaimKey, String, nil,
			"Claim that lists the user's groups, for ACLs that name Group:NAME. Dots lead into nested objects.").notInKafka(),
		defineKey("console.oidc.scopes", List, "", nil,
			"Further scopes to ask the provider for. Okta and Dex release groups only with the scope groups.").notInKafka(),
	}
}

func parseOIDC(c *Console, v values) error {
	c.OIDC = OIDC{
		Issuer:         v.text(oidcIssuerKey),
		ClientID:       v.text("console.oidc.client.id"),
		ClientSecret:   v.text("console.oidc.client.secret"),
		PrincipalClaim: cmp.Or(v.text("console.oidc.principal.claim"), oidcDefaultClaim),
		GroupsClaim:    v.text(OIDCGroupsClaimKey),
		Scopes:         v.list("console.oidc.scopes"),
	}
	if c.OIDC.Issuer == "" {
		return nil
	}
	u, err := url.Parse(c.OIDC.Issuer)
	if err != nil || !IsHTTPSOrLoopback(u) || strings.ContainsAny(c.OIDC.Issuer, "@?#") {
		return keyErr(oidcIssuerKey, "%s: want an https URL without a login or a query; http works only on loopback",
			oidcIssuerKey)
	}
	return nil
}

// IsHTTPSOrLoopback reports whether a request to u stays hidden from the network.
func IsHTTPSOrLoopback(u *url.URL) bool {
	return (u.Scheme == "https" && u.Host != "") || (u.Scheme == "http" && IsLoopback(u.Hostname()))
}
