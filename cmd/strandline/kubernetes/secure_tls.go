package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/cmd/strandline/security"
	"strandline/internal/keystore"
)

// The files of a TLS Secret, as cert-manager writes it.
const (
	tlsCertificates = "tls.crt"
	tlsKey          = "tls.key"
	tlsAuthority    = "ca.crt"
)

// errNotIssued passes when cert-manager has done its work.
var errNotIssued = errors.New("has no " + tlsCertificates + " yet")

// checkSource refuses to change between a TLS Secret and a node's folder while brokers run. Their authorities differ,
// so the first restarted broker would never join the others.
func (w wish) checkSource(s state) error {
	if s.mounted.secret == "" || s.mounted.isTLS == w.isTLS || w.mayConvert(s) {
		return nil
	}
	keep := "remove security.tlsSecretName"
	if s.mounted.isTLS {
		keep = "set security.tlsSecretName=" + s.mounted.secret
	}
	return fmt.Errorf("the brokers use the Secret %s. To keep it, %s\n%s",
		s.mounted.secret, keep, w.conversionAdvice("To give them other keys"))
}

// checkFolder refuses a TLS Secret where the chart expects a node's folder.
func (w wish) checkFolder(files security.Folder) error {
	if len(files[tlsCertificates]) > 0 && !files.IsOfNode() {
		return fmt.Errorf("the Secret %s is a TLS Secret, so name it in security.tlsSecretName alone", w.nodesSecret())
	}
	return nil
}

// checkTLSSecret refuses a TLS Secret with which the brokers could not form a cluster. It names all that is missing.
func (w wish) checkTLSSecret(files security.Folder, now time.Time) error {
	if len(files[tlsCertificates]) == 0 {
		return fmt.Errorf("the Secret %s %w: `kubectl -n %s describe certificates` shows what cert-manager awaits",
			w.nodesSecret(), errNotIssued, w.namespace)
	}
	pair, err := tls.X509KeyPair(files[tlsCertificates], files[tlsKey])
	if err != nil {
		return fmt.Errorf("the Secret %s: %w", w.nodesSecret(), err)
	}
	faults := w.certificateFaults(pair.Leaf)
	switch authorities := security.Certificates(files[tlsAuthority]); {
	case w.hasTrustStore: // the hook does not read that ConfigMap
	case authorities == "":
		faults = append(faults, "It has no "+tlsAuthority+". Put your CA's certificate into a ConfigMap under that key, "+
			"and name the ConfigMap in security.caConfigMapName. Never use a public CA, because it would admit strangers")
	default:
		if err := verifyChain(pair, authorities, now); err != nil {
			faults = append(
				faults,
				fmt.Sprintf("Its %s does not accept its certificate, so issue that again: %v", tlsAuthority, err),
			)
		}
	}
	if len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("the brokers cannot use the Secret %s.\n%s", w.nodesSecret(), strings.Join(faults, ".\n"))
}

// verifyChain checks a certificate's dates and signatures, as the other brokers will.
func verifyChain(pair tls.Certificate, authorities string, now time.Time) error {
	options := x509.VerifyOptions{
		Roots:         x509.NewCertPool(),
		Intermediates: x509.NewCertPool(),
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	options.Roots.AppendCertsFromPEM([]byte(authorities))
	if now.Before(pair.Leaf.NotBefore) { // the issuer's clock may be ahead
		options.CurrentTime = pair.Leaf.NotBefore
	}
	for _, encoded := range pair.Certificate[1:] {
		intermediate, err := x509.ParseCertificate(encoded)
		if err != nil {
			return err
		}
		options.Intermediates.AddCert(intermediate)
	}
	_, err := pair.Leaf.Verify(options)
	return err
}

func (w wish) certificateFaults(leaf *x509.Certificate) (faults []string) {
	switch principal := "User:" + keystore.Subject(leaf); {
	case principal == keystore.Nameless:
		faults = append(faults, "Set the Certificate's commonName to "+security.NodeName)
	case principal != "User:CN="+security.NodeName && !slices.Contains(w.superUsers, principal):
		faults = append(faults,
			fmt.Sprintf("Add %s to security.superUsers, or give it only the commonName %s", principal, security.NodeName))
	}
	if !allows(leaf, x509.ExtKeyUsageServerAuth) || !allows(leaf, x509.ExtKeyUsageClientAuth) {
		faults = append(faults, "Add `server auth` and `client auth` to the Certificate's usages")
	}
	for _, name := range w.site().Hosts {
		if !w.covers(leaf, name) {
			faults = append(faults, "Add "+name+" to the Certificate's dnsNames")
		}
	}
	return faults
}

func allows(leaf *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(leaf.ExtKeyUsage) == 0 || slices.Contains(leaf.ExtKeyUsage, usage) ||
		slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// covers takes the name of each broker in place of a wildcard, which many issuers refuse.
func (w wish) covers(leaf *x509.Certificate, name string) bool {
	for id := range w.brokers {
		if leaf.VerifyHostname(strings.Replace(name, "*", fmt.Sprintf("%s-%d", w.name, id), 1)) != nil {
			return false
		}
	}
	return true
}
