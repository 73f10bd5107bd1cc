// Package twophase holds the three calls of prepared transactions (recover, prepare, complete): their values, their
// encoding in private tags of the Kafka protocol, and a client. The coordinator that decides them is package coord.
package twophase

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Token names one prepared transaction. Producer id and epoch alone do not, since some clients keep one epoch over many
// transactions. The zero Token names none.
type Token struct {
	PID   int64
	Epoch int16
	N     int64 // counts the prepares of the transactional id, from 1
}

// TokenSize is the length of a token's binary form.
const TokenSize = 18

// IsZero reports whether t names no transaction.
func (t Token) IsZero() bool { return t == Token{} }

// Valid reports whether a coordinator could have issued t.
func (t Token) Valid() bool { return t.PID >= 0 && t.Epoch >= 0 && t.N > 0 }

// String is "pid:epoch:n", and empty for the zero Token.
func (t Token) String() string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("%d:%d:%d", t.PID, t.Epoch, t.N)
}

// ParseToken accepts exactly what String returns for a valid token, so equal tokens have equal text.
func ParseToken(s string) (Token, error) {
	if f := strings.SplitN(s, ":", 3); len(f) == 3 {
		pid, errPID := strconv.ParseInt(f[0], 10, 64)
		epoch, errEpoch := strconv.ParseInt(f[1], 10, 16)
		n, errN := strconv.ParseInt(f[2], 10, 64)
		t := Token{pid, int16(epoch), n}
		if errors.Join(errPID, errEpoch, errN) == nil && t.Valid() && t.String() == s {
			return t, nil
		}
	}
	return Token{}, fmt.Errorf("%.64q is not a token: want PRODUCER-ID:EPOCH:N, as prepare or recover returned it", s)
}

// Append appends the binary form of t.
func (t Token) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.PID))
	dst = binary.BigEndian.AppendUint16(dst, uint16(t.Epoch))
	return binary.BigEndian.AppendUint64(dst, uint64(t.N))
}

// ReadToken reads the first TokenSize bytes of b, which must have them.
func ReadToken(b []byte) Token {
	return Token{
		PID:   int64(binary.BigEndian.Uint64(b)),
		Epoch: int16(binary.BigEndian.Uint16(b[8:])),
		N:     int64(binary.BigEndian.Uint64(b[10:])),
	}
}

// Claim binds prepare to the instance that called recover last. It is random and never 0, but no secret.
type Claim uint64

// String is 16 hexadecimal digits.
func (c Claim) String() string { return fmt.Sprintf("%016x", uint64(c)) }

// ParseClaim accepts exactly what String returns for a claim.
func ParseClaim(s string) (Claim, error) {
	n, err := strconv.ParseUint(s, 16, 64)
	if c := Claim(n); err == nil && c != 0 && c.String() == s {
		return c, nil
	}
	return 0, fmt.Errorf("%.64q is not a claim: want the 16 hexadecimal digits that recover returned", s)
}
