package certificates

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strandline/admin/authority"
	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/keystore"
)

const (
	day           = 24 * time.Hour
	longestNotice = 30 * day
)

// notice returns how long before its expiry a certificate gets a warning.
//
// A short-lived certificate is usually renewed by a program, well before the last tenth of its lifetime. An earlier
// warning would never end. Those of `security init` are renewed by a person, who needs at least a day.
func notice(c *x509.Certificate) time.Duration {
	period := min(c.NotAfter.Sub(c.NotBefore)/10, longestNotice)
	if strings.HasPrefix(c.Issuer.CommonName, authority.NamePrefix) {
		return max(period, day)
	}
	return period
}

func needsWarning(c keystore.Certificate, now time.Time) bool {
	if now.After(c.NotAfter) {
		return c.Role != keystore.OtherCA // bundles keep CAs for years after their last use
	}
	return c.NotAfter.Sub(now) <= notice(c.Certificate)
}

// expiring is a certificate that needs a warning, with the listeners and mirrors that use it in the same role.
type expiring struct {
	keystore.Certificate
	users []string
}

// warnings returns the warnings for the certificates of some users, the earliest expiry first.
func warnings(byUser map[string][]keystore.Certificate, now time.Time) (findings []finding.Finding) {
	var all []expiring
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		for _, c := range byUser[user] {
			if !needsWarning(c, now) {
				continue
			}
			at := slices.IndexFunc(all, func(e expiring) bool { return e.Role == c.Role && e.Equal(c.Certificate) })
			if at < 0 {
				all = append(all, expiring{c, []string{user}})
			} else if !slices.Contains(all[at].users, user) {
				all[at].users = append(all[at].users, user)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b expiring) int { return a.NotAfter.Compare(b.NotAfter) })
	for _, e := range all {
		findings = append(findings, e.finding(now))
	}
	return findings
}

func (e expiring) finding(now time.Time) finding.Finding {
	code, verb := report.CertificateExpiring, "expires"
	if now.After(e.NotAfter) {
		code, verb = report.CertificateExpired, "expired"
	}
	kind := "certificate"
	if e.Role != keystore.Own {
		kind = "CA certificate"
	}
	remedy := "renew it"
	if e.Role == keystore.OtherCA {
		remedy = "renew it, or remove it from the trust store if it is unused"
	}
	text := fmt.Sprintf("the %s %q of %s %s at %s: %s", kind, keystore.Subject(e.Certificate.Certificate),
		strings.Join(e.users, ", "), verb, e.NotAfter.UTC().Format(time.RFC3339), remedy)
	return finding.Finding{Code: code, Text: text}
}
