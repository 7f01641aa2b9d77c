package ticketing

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// authority is a CA for one test, with a server certificate for localhost and 127.0.0.1.
type authority struct {
	file   string
	server tls.Certificate
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	caKey, ca := certify(t, &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test CA"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign,
	}, nil, nil)
	key, leaf := certify(t, &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "server"},
		NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, ca, caKey)
	file := filepath.Join(t.TempDir(), "ca.pem")
	data := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return authority{file, tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}
}

// certify creates a certificate. Without an issuer it is self-signed.
func certify(t *testing.T, template, issuer *x509.Certificate, issuerKey *ecdsa.PrivateKey) (*ecdsa.PrivateKey, *x509.Certificate) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if issuer == nil {
		issuer, issuerKey = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, &key.PublicKey, issuerKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return key, certificate
}

func trust(t *testing.T, a authority) *tls.Config {
	t.Helper()
	config, err := TrustCAFile(a.file)
	if err != nil {
		t.Fatal(err)
	}
	return config
}

// refuses checks that a broker refuses the server's certificate, and returns the error.
func refuses(t *testing.T, server authority, config *tls.Config) error {
	t.Helper()
	s := listen(t)
	short := fast
	short.backoffMin, short.backoffMax = time.Hour, time.Hour
	broker := open(t, s, withTiming(short), WithTLS(config))
	for range connectionsSingle {
		conn, err := s.listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		served := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{server.server}})
		if served.Handshake() == nil {
			// In TLS 1.3 the client's alert arrives after the server has finished the handshake.
			if _, err := served.Read(make([]byte, 1)); err == nil {
				t.Fatal("the client accepted the certificate")
			}
		}
	}
	broker.Close()
	if broker.router.find(nil) != nil {
		t.Fatal("a connection is usable")
	}
	err := broker.router.unreachable()
	expect(t, err, ErrNotConnected)
	if !strings.Contains(err.Error(), s.address()+": TLS: ") {
		t.Fatalf("%v does not contain the address and the cause", err)
	}
	return err
}

func TestWrongCAIsRefused(t *testing.T) {
	err := refuses(t, newAuthority(t), trust(t, newAuthority(t)))
	expectCause(t, err, "is from a CA that this client doesn't trust; check the file that ca= names, "+
		"and restart this program if that file has changed; also check that the server sends any intermediate certificate (x509: ")
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); !ok {
		t.Fatal(err)
	}
}

func TestSystemRootsRefuseAPrivateCA(t *testing.T) {
	err := refuses(t, newAuthority(t), &tls.Config{})
	expectCause(t, err, "is from a CA that this client doesn't trust; add the parameter ca=PATH to the URL; "+
		"also check that the server sends any intermediate certificate (x509: ")
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); !ok {
		t.Fatal(err)
	}
}

func TestWrongHostNameIsRefused(t *testing.T) {
	own := newAuthority(t)
	config := trust(t, own)
	config.ServerName = "elsewhere.example"
	err := refuses(t, own, config)
	expectCause(t, err, "set the TLS server name")
	if _, ok := errors.AsType[x509.HostnameError](err); !ok {
		t.Fatal(err)
	}
}

func TestExpiredCertificateIsRefused(t *testing.T) {
	own := newAuthority(t)
	config := trust(t, own)
	config.Time = func() time.Time { return time.Now().Add(2 * time.Hour) }
	expectCause(t, refuses(t, own, config),
		"renew the certificate, or correct this machine's clock; restart this program after changing its CA file")
}
