package tlsconf

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Validity is the time in which the certificates of a file can be used. The zero value has no limits.
type Validity struct {
	period        // of all certificates
	needed period // of those without which no peer accepts the file
	cutOff bool   // the file ends within a block
}

// period has the certificates that set the limits of a time.
type period struct{ begins, ends *x509.Certificate }

// ChainValidity is that of a key store, of which a peer may need every certificate.
func ChainValidity(file []byte) Validity {
	all, cutOff := readCertificates(file)
	return Validity{periodOf(all, time.Time.Before), periodOf(neededIn(all), time.Time.Before), cutOff}
}

// TrustValidity is that of a trust store, which needs any one of its certificates.
func TrustValidity(file []byte) Validity {
	all, cutOff := readCertificates(file)
	anyOne := periodOf(all, time.Time.After)
	return Validity{anyOne, anyOne, cutOff}
}

func readCertificates(file []byte) (all []*x509.Certificate, cutOff bool) {
	text, _ := normalize(file) // KeyPair and Trust report it
	lastBlock := text[max(bytes.LastIndex(text, []byte("\n-----B")), 0):]
	return certificatesIn(text), len(text) > 0 && !endMarker.Match(lastBlock)
}

// neededIn returns a key store's own certificate, and the one that has signed it. Any above those may be
// a root, signed by itself or by an older root, in place of which a peer uses its own copy.
func neededIn(all []*x509.Certificate) []*x509.Certificate {
	if len(all) == 0 {
		return nil
	}
	own := all[max(slices.IndexFunc(all, func(c *x509.Certificate) bool { return !c.IsCA }), 0)]

	issuers := slices.DeleteFunc(slices.Clone(all), func(c *x509.Certificate) bool {
		return !bytes.Equal(c.RawSubject, own.RawIssuer)
	})
	issuer := periodOf(issuers, time.Time.After).ends
	if issuer == nil {
		return []*x509.Certificate{own}
	}
	return []*x509.Certificate{own, issuer}
}

// periodOf prefers one end to another by decides, and one beginning to another by its opposite.
func periodOf(all []*x509.Certificate, decides func(a, b time.Time) bool) (v period) {
	for _, cert := range all {
		if v.ends == nil || decides(cert.NotAfter, v.ends.NotAfter) {
			v.ends = cert
		}
		if v.begins == nil || decides(v.begins.NotBefore, cert.NotBefore) {
			v.begins = cert
		}
	}
	return v
}

// Expiry returns the end, if there is one.
func (v period) Expiry() (time.Time, bool) {
	if v.ends == nil {
		return time.Time{}, false
	}
	return v.ends.NotAfter, true
}

// Check names the certificate that keeps the file from being used at a time; nil if there is none.
func (v period) Check(now time.Time) error {
	switch {
	case v.ends == nil:
	case now.After(v.ends.NotAfter):
		return fmt.Errorf("the certificate %.200q expired at %s", v.ends.Subject, v.ends.NotAfter.Format(time.RFC3339))
	case now.Before(v.begins.NotBefore):
		return fmt.Errorf("the certificate %.200q is not valid before %s", v.begins.Subject,
			v.begins.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// MayReplace says why a renewed file must not take the place of one that works; nil if it may. A file that is still
// being written can be usable, and yet lack the issuer or the CA that the other side needs.
func (v Validity) MayReplace(old Validity, now time.Time) error {
	switch {
	case old.needed.Check(now) != nil:
		return nil
	case v.cutOff && !old.cutOff:
		return errors.New("the file ends within a block, as if it were half written; write all of it")
	}
	return v.needed.Check(now)
}
