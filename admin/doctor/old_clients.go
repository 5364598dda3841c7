package doctor

import (
	"fmt"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/finding"
)

const codeOldClient finding.Code = "old-client-is-refused"

const (
	upgradeClientRemedy = "Upgrade each client, or raise the Kafka version in its settings."
	legacyKeyRemedy     = "To serve old versions of Produce and Fetch instead, set compat.legacy.clients=true on every broker, and restart them."
)

// checkOldClients names the clients whose requests were too old. Such a client sees only a closed connection.
func (e *examination) checkOldClients() {
	if e.RefusedClientsError != "" {
		e.skip(Unchecked{Subject: "refused clients", Reason: e.RefusedClientsError})
	}
	remedy := upgradeClientRemedy
	details := nodesByText{}
	for _, c := range e.RefusedClients {
		wholeSeconds := max(c.AgeMs/1000, 1)
		text := fmt.Sprintf("%s sent %s version %d, last %s ago",
			clientText(c.ClientIdentity), c.API, c.APIVersion, units.Millis(wholeSeconds*1000))
		if c.NeedsLegacyKey {
			remedy = upgradeClientRemedy + " " + legacyKeyRemedy
		}
		for _, id := range c.Brokers {
			details.add(text, id)
		}
	}
	e.addDetailed(details, Finding{
		Code:   codeOldClient,
		Text:   "In the last hour, brokers closed these clients' connections, because a request's version was too old.",
		Remedy: remedy,
	})
}

func clientText(c report.ClientIdentity) string {
	words := []string{"a client"}
	if c.ClientID != "" {
		words = []string{"client", output.SafeName(c.ClientID)}
	}
	if c.User != "" {
		words = append(words, "of user", output.SafeName(c.User))
	}
	return strings.Join(append(words, "at", c.Address), " ")
}
