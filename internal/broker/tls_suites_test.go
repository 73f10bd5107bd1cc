package broker

import (
	"crypto/tls"
	"testing"
)

func TestCipherSuitesAreInForce(t *testing.T) {
	const aes256 = tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
	s := startSecure(t, securitySet(t, "ssl.protocol=TLSv1.2",
		"principal.builder.class="+"org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
		"ssl.cipher.suites=TLS_AES_256_GCM_SHA384,"+tls.CipherSuiteName(aes256)))
	for _, c := range []struct {
		version uint16
		offered []uint16
		want    uint16 // zero: rejected
	}{
		{tls.VersionTLS13, nil, tls.TLS_AES_256_GCM_SHA384},
		{tls.VersionTLS12, nil, aes256},
		{tls.VersionTLS12, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}, 0},
	} {
		conf := s.ca.client("")
		conf.MaxVersion, conf.CipherSuites = c.version, c.offered
		var got uint16
		conn, err := tls.Dial("tcp", s.at("SSL"), conf)
		if err == nil {
			got = conn.ConnectionState().CipherSuite
			_ = conn.Close()
		}
		if got != c.want {
			t.Errorf("%+v: %s, %v", c, tls.CipherSuiteName(got), err)
		}
	}
}
