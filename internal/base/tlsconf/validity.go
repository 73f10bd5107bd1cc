package tlsconf

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// Validity is the time in which the certificates of a file can be used. The zero value has no limits.
type Validity struct {
	begins, ends *x509.Certificate // those that set the limits
	cutOff       bool              // the file ends within a block
}

// ChainValidity is that of a key store, which needs all of its certificates.
func ChainValidity(file []byte) Validity { return validity(file, time.Time.Before) }

// TrustValidity is that of a trust store, which needs any one of its certificates.
func TrustValidity(file []byte) Validity { return validity(file, time.Time.After) }

// validity prefers one end to another by decides, and one beginning to another by its opposite.
func validity(file []byte, decides func(a, b time.Time) bool) (v Validity) {
	text, _ := normalize(file) // KeyPair and Trust report it
	lastBlock := text[max(bytes.LastIndex(text, []byte("\n-----B")), 0):]
	v.cutOff = len(text) > 0 && !endMarker.Match(lastBlock)

	for _, cert := range certificatesIn(text) {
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
func (v Validity) Expiry() (time.Time, bool) {
	if v.ends == nil {
		return time.Time{}, false
	}
	return v.ends.NotAfter, true
}

// Check names the certificate that keeps the file from being used at a time; nil if there is none.
func (v Validity) Check(now time.Time) error {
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
	case old.Check(now) != nil:
		return nil
	case v.cutOff && !old.cutOff:
		return errors.New("the file ends within a block, as if it were half written; write all of it")
	}
	return v.Check(now)
}
