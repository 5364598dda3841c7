package doctor

import (
	"strings"

	"strandline/metadata/config"
)

// groupsClaims returns the claim from which each OAUTHBEARER listener reads groups. Comparing single keys would miss a
// broker that lacks a listener's own key, and that broker ignores the Denies of groups.
func (n Node) groupsClaims() map[string]config.Value {
	claims := map[string]config.Value{}
	b := n.security()
	for _, l := range b.Listeners {
		own := "listener.name." + strings.ToLower(l.Name) + "."
		takesTokens := b.UsesSASL(l.Name) &&
			strings.Contains(n.firstInFile("sasl.enabled.mechanisms", own, ""), config.OAuthBearer)
		if takesTokens && !b.IsControllerListener(l.Name) {
			claims[config.OAuthGroupsClaimKey+" of listener "+l.Name] = config.Value{
				Value:  n.firstInFile(config.OAuthGroupsClaimKey, own+"oauthbearer.", own, ""),
				Source: config.SourceStatic,
			}
		}
	}
	return claims
}

// firstInFile returns a key's value under the first prefix with which the node's file has it.
func (n Node) firstInFile(key string, prefixes ...string) string {
	for _, prefix := range prefixes {
		if value, ok := n.Config.Static[prefix+key]; ok {
			return value
		}
	}
	return ""
}
