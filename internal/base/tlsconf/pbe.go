package tlsconf

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

// This file chooses the standard library's ciphers for the password-based encryption of private keys: PBES1 and PBES2
// of RFC 8018, and the schemes of RFC 7292, appendix C. Go's libraries for PKCS#8 have PBES2 alone, and Kafka's users
// have the older schemes. Nothing is ever encrypted here.
//
// go-pkcs12 knows some of these schemes, but can replace none of the functions. It lacks PBES1, RC4, two-key 3DES, and
// PBES2 with 3DES, SHA-224 or SHA-384, and returns no Ed25519 key without a certificate. To hand it a key at all takes
// a MAC, and so pkcs12KDF. Add no further scheme: one openssl command converts such a file.

// iterationsMax is Java's limit too. A file says how long its password takes to check, and could otherwise stall a
// start or a renewal for hours.
const iterationsMax = 5_000_000

const (
	pkcs5     = "1.2.840.113549.1.5."
	pkcs12PBE = "1.2.840.113549.1.12.1."

	oidPBKDF2 = pkcs5 + "12"
	oidPBES2  = pkcs5 + "13"
	oidPBMAC1 = pkcs5 + "14"
)

// saltedParams are the parameters of PBES1, of the schemes of PKCS#12, and of PBKDF2, which alone has the last two.
type saltedParams struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
}

// twoStepParams are the parameters of PBES2 and PBMAC1.
type twoStepParams struct{ KDF, Cipher pkix.AlgorithmIdentifier }

var pbkdf2Hashes = map[string]func() hash.Hash{
	"":                    sha1.New,
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.8":  sha256.New224,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
}

type newCipher func(key []byte) (cipher.Block, error)

var pbes2Ciphers = map[string]struct {
	keyBytes int
	create   newCipher
}{
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
}

// saltOf returns how a scheme derives its key, and rejects one that would take too long. An unknown scheme may give
// the zero value.
func saltOf(scheme pkix.AlgorithmIdentifier) (p saltedParams, err error) {
	var steps twoStepParams
	oid := scheme.Algorithm.String()
	if (oid == oidPBES2 || oid == oidPBMAC1) && parses(scheme.Parameters.FullBytes, &steps) {
		scheme = steps.KDF
	}

	if !parses(scheme.Parameters.FullBytes, &p) {
		return saltedParams{}, nil
	}
	return p, checkIterations(p.Iterations)
}

func checkIterations(n int) error {
	if n > iterationsMax {
		return fmt.Errorf("its password takes %d iterations to check, and the limit is %d; write it again with fewer, "+
			"as openssl does by default", n, iterationsMax)
	}
	return nil
}

func (k encryptedKey) decrypt(password string) ([]byte, error) {
	p, err := saltOf(k.Scheme)
	if err != nil {
		return nil, err
	}
	key := func(n int) []byte { return p.pkcs12KDF(password, forKey, n) }
	iv := func() []byte { return p.pkcs12KDF(password, forIV, des.BlockSize) }

	switch oid := k.Scheme.Algorithm.String(); oid {
	case oidPBES2:
		return k.decryptPBES2(p, password)
	case pkcs5 + "3":
		return k.decryptPBES1(p, md5.New(), password)
	case pkcs5 + "10":
		return k.decryptPBES1(p, sha1.New(), password)
	case pkcs12PBE + "1":
		return decryptRC4(key(16), k.Data)
	case pkcs12PBE + "2":
		return decryptRC4(key(5), k.Data)
	case pkcs12PBE + "3":
		return decryptCBC(des.NewTripleDESCipher, key(24), iv(), k.Data)
	case pkcs12PBE + "4":
		two := key(16)
		return decryptCBC(des.NewTripleDESCipher, slices.Concat(two, two[:8]), iv(), k.Data)
	case pkcs12PBE + "5", pkcs12PBE + "6":
		return k.decryptRC2(password)
	default:
		return nil, unknownEncryption(oid)
	}
}

func (k encryptedKey) decryptPBES2(p saltedParams, password string) ([]byte, error) {
	var steps twoStepParams
	if !parses(k.Scheme.Parameters.FullBytes, &steps) {
		return nil, errKeyDamaged
	}

	prf := pbkdf2Hashes[p.PRF.Algorithm.String()]
	chosen, known := pbes2Ciphers[steps.Cipher.Algorithm.String()]
	switch {
	case steps.KDF.Algorithm.String() != oidPBKDF2:
		return nil, unknownEncryption(steps.KDF.Algorithm.String())
	case prf == nil:
		return nil, unknownEncryption(p.PRF.Algorithm.String())
	case !known:
		return nil, unknownEncryption(steps.Cipher.Algorithm.String())
	}

	key, err := pbkdf2.Key(prf, password, p.Salt, p.Iterations, chosen.keyBytes)
	if err != nil {
		return nil, err
	}
	return decryptCBC(chosen.create, key, steps.Cipher.Parameters.Bytes, k.Data)
}

func (k encryptedKey) decryptPBES1(p saltedParams, h hash.Hash, password string) ([]byte, error) {
	derived := p.iterate(h, slices.Concat([]byte(password), p.Salt))
	return decryptCBC(des.NewCipher, derived[:8], derived[8:16], k.Data)
}

// iterate hashes the input, and then each sum again.
func (p saltedParams) iterate(h hash.Hash, input []byte) []byte {
	sum := slices.Clone(input)
	for range max(p.Iterations, 1) {
		h.Reset()
		h.Write(sum)
		sum = h.Sum(sum[:0])
	}
	return sum
}

// What pkcs12KDF derives.
const (
	forKey = 1
	forIV  = 2
	forMAC = 3
)

// pkcs12KDF is the derivation of RFC 7292, appendix B.2, with SHA-1.
func (p saltedParams) pkcs12KDF(password string, purpose byte, size int) (derived []byte) {
	var wide []byte
	for _, unit := range utf16.Encode([]rune(password + "\x00")) {
		wide = binary.BigEndian.AppendUint16(wide, unit)
	}
	input := slices.Concat(wholeBlocks(p.Salt), wholeBlocks(wide))

	for len(derived) < size {
		sum := p.iterate(sha1.New(), slices.Concat(wholeBlocks([]byte{purpose}), input))
		derived = append(derived, sum...)

		// Each block of the input, as a big-endian number, grows by the repeated sum and 1.
		addend := wholeBlocks(sum)
		for block := range slices.Chunk(input, sha1.BlockSize) {
			carry := 1
			for i := len(block) - 1; i >= 0; i-- {
				carry += int(block[i]) + int(addend[i])
				block[i] = byte(carry)
				carry >>= 8
			}
		}
	}
	return derived[:size]
}

// wholeBlocks repeats b up to the next multiple of SHA-1's block size.
func wholeBlocks(b []byte) []byte {
	filled := make([]byte, (len(b)+sha1.BlockSize-1)/sha1.BlockSize*sha1.BlockSize)
	for i := range filled {
		filled[i] = b[i%len(b)]
	}
	return filled
}

func decryptRC4(key, data []byte) ([]byte, error) {
	stream, err := rc4.NewCipher(key)
	if err != nil {
		return nil, err
	}

	plain := make([]byte, len(data))
	stream.XORKeyStream(plain, data)
	return plain, nil
}

func decryptCBC(create newCipher, key, iv, data []byte) ([]byte, error) {
	block, err := create(key)
	if err != nil {
		return nil, err
	}
	size := block.BlockSize()
	if len(iv) != size || len(data) == 0 || len(data)%size != 0 {
		return nil, errKeyDamaged
	}

	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)

	last := plain[len(plain)-1:]
	plain, padded := bytes.CutSuffix(plain, bytes.Repeat(last, int(last[0])))
	if !padded {
		return nil, errKeyPassword
	}
	return plain, nil
}
