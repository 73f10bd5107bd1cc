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
	period
	chain  []*x509.Certificate // of a key store
	cutOff bool                // the file ends within a block
}

// period has the certificates that set the limits of a time.
type period struct{ begins, ends *x509.Certificate }

// ChainValidity is that of a key store, of which a peer may need every certificate.
func ChainValidity(file []byte) Validity {
	all, cutOff := readCertificates(file)
	return Validity{periodOf(all, time.Time.Before), all, cutOff}
}

// TrustValidity is that of a trust store, which needs any one of its certificates.
func TrustValidity(file []byte) Validity {
	all, cutOff := readCertificates(file)
	return Validity{periodOf(all, time.Time.After), nil, cutOff}
}

func readCertificates(file []byte) (all []*x509.Certificate, cutOff bool) {
	text, _ := normalize(file) // KeyPair and Trust report it
	lastBlock := text[max(bytes.LastIndex(text, []byte("\n-----B")), 0):]
	return certificatesIn(text), len(text) > 0 && !endMarker.Match(lastBlock)
}

// needed is the period without the expired certificates that a peer can probably do without. Above the issuer of a key
// store's own certificate, any may be a root of which the peer has a valid copy. But one that is valid in the file in
// force may be what makes that file work.
func (v Validity) needed(inForce Validity, now time.Time) period {
	if len(v.chain) == 0 {
		return v.period
	}
	own := v.chain[max(slices.IndexFunc(v.chain, func(c *x509.Certificate) bool { return !c.IsCA }), 0)]

	spare := func(c *x509.Certificate) bool {
		switch {
		case c == own, !now.After(c.NotAfter):
			return false
		case v.hasCurrent(c, now):
			return true
		}
		return !bytes.Equal(c.RawSubject, own.RawIssuer) && !inForce.hasCurrent(c, now)
	}
	return periodOf(slices.DeleteFunc(slices.Clone(v.chain), spare), time.Time.Before)
}

// hasCurrent reports whether a certificate with the subject and the issuer of another is there, and has not expired.
func (v Validity) hasCurrent(like *x509.Certificate, now time.Time) bool {
	return slices.ContainsFunc(v.chain, func(c *x509.Certificate) bool {
		same := bytes.Equal(c.RawSubject, like.RawSubject) && bytes.Equal(c.RawIssuer, like.RawIssuer)
		return same && !now.After(c.NotAfter)
	})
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
	case old.needed(old, now).Check(now) != nil:
		return nil
	case v.cutOff && !old.cutOff:
		return errors.New("the file ends within a block, as if it were half written; write all of it")
	}
	return v.needed(old, now).Check(now)
}
