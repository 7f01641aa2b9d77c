package ticketing

import (
	"bytes"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// Fingerprint identifies a cluster, so that a broker cannot connect to the wrong one. Get it from
// [ParseFingerprint].
type Fingerprint [wire.FingerprintSizeBytes]byte

// ParseFingerprint parses the 64 hexadecimal digits that a cluster's nodes print when they start. Other text
// fails with [ErrInvalidInput].
func ParseFingerprint(digits string) (Fingerprint, error) {
	var fingerprint Fingerprint
	decoded, err := hex.DecodeString(strings.TrimSpace(digits))
	if err != nil || len(decoded) != len(fingerprint) {
		return fingerprint, invalidf("fingerprint %q: it must be %d hexadecimal digits, as printed by the server",
			digits, 2*len(fingerprint))
	}

	copy(fingerprint[:], decoded)
	return fingerprint, nil
}

// String returns the fingerprint in lowercase hexadecimal digits.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// Domain identifies the cluster that issued a fencing token. You can compare domains with ==, and must not
// compare tokens from different domains. All single servers have the same Domain, but tokens from two single
// servers cannot be compared either.
type Domain struct {
	cluster     bool
	fingerprint Fingerprint
}

// Fingerprint returns the cluster's fingerprint. The second result is false for a single server.
func (d Domain) Fingerprint() (Fingerprint, bool) { return d.fingerprint, d.cluster }

// String returns "single" or the cluster's fingerprint.
func (d Domain) String() string {
	if d.cluster {
		return d.fingerprint.String()
	}
	return "single"
}

// Option configures a [Broker]. Pass options to a constructor such as [FromEnv].
type Option func(*settings) error

type settings struct {
	addresses    []string
	domain       Domain
	token        []byte // The client token at the start. Connections use router.token.
	tokenFile    string // The absolute path of the token file. Empty unless the token came from a regular file.
	tls          *tls.Config
	pendingLimit int
	clientName   string    // The validated name, or clientNameOff.
	listener     *Listener // Nil if there is none.
	timing       timing
	network      network
	clocks       func() (monotonic, wall time.Time) // Reads the clocks for leases. Tests replace it.

	isAddressDefault bool // Neither the program nor the environment gave an address.
}

// WithToken sets the client token, the secret with which the broker authenticates. The token must be 16 to 4096
// bytes, not counting a final line break, which is removed. Only loopback addresses work without a token.
func WithToken(token []byte) Option {
	token = bytes.TrimSuffix(bytes.TrimSuffix(token, []byte("\n")), []byte("\r"))
	return func(s *settings) error {
		if len(token) < wire.TokenSizeBytesMin || len(token) > wire.TokenSizeBytesMax {
			return invalidf("token: the token has %d bytes; use the server's client token, which must be %d to %d bytes",
				len(token), wire.TokenSizeBytesMin, wire.TokenSizeBytesMax)
		}
		s.token = append([]byte(nil), token...)
		return nil
	}
}

// WithTLS turns on TLS. Pass &tls.Config{} to trust the system's CAs, or the result of [TrustCAFile] to trust
// your own. By default, the server's certificate must match the host that you connect to. To expect another
// name, set config.ServerName.
func WithTLS(config *tls.Config) Option {
	return func(s *settings) error {
		if config == nil {
			return invalidf("TLS: the configuration is nil; pass &tls.Config{}, or leave WithTLS out")
		}
		s.tls = config.Clone()
		return nil
	}
}

// WithPendingLimit sets how many acquires may be pending on the broker at once: 1 to 16,384, by default 1024.
// Further acquires fail with [ErrClientCapacity]. A cancelled acquire does not count, unless the server is too
// old to withdraw it. In that case, the acquire counts until its reply arrives or its connection ends.
func WithPendingLimit(count int) Option {
	return func(s *settings) error {
		if count < 1 || count > pendingLimitMax {
			return invalidf("pending limit %d: it must be 1 to %d", count, pendingLimitMax)
		}
		s.pendingLimit = count
		return nil
	}
}

func newSettings(addresses []string, domain Domain, options []Option) (*settings, error) {
	s := &settings{
		addresses:    append([]string(nil), addresses...),
		domain:       domain,
		pendingLimit: pendingLimitDefault,
		timing:       timingDefault,
		network:      networkDefault,
		clocks:       readClocks,
	}

	for _, option := range options {
		if err := option(s); err != nil {
			return nil, err
		}
	}

	if s.clientName == "" {
		var err error
		if s.clientName, err = clientNameOfProcess(); err != nil {
			return nil, err
		}
	}

	for i, address := range s.addresses {
		// Reject a URL first, because it may contain a token and the errors below quote the address.
		if strings.Contains(address, ":/") || strings.ContainsAny(address, "@?") {
			return nil, invalidf("an address must be host:port, not a URL; pass a URL to FromURL")
		}
		if strings.Contains(address, ";") {
			return nil, invalidf("address %q: %s, and pass each one to OpenCluster separately", address, semicolonFault)
		}

		address = withPort(strings.TrimSpace(address))
		s.addresses[i] = address
		host, err := splitAddress(address)
		if err != nil {
			return nil, invalid(err)
		}
		if len(s.token) == 0 && !isLoopback(host) {
			return nil, invalidf("address %s cannot be used without a token: set the server's client token; "+
				"only loopback addresses work without one", address)
		}
	}

	return s, nil
}

// withPort adds the default port to an address that has none. It leaves a bare number unchanged, because that is
// probably a port without a host.
func withPort(address string) string {
	isName := !strings.Contains(address, ":") && strings.Trim(address, "0123456789") != ""
	if isName || strings.HasSuffix(address, "]") {
		return address + ":" + portDefault
	}
	return address
}

func splitAddress(address string) (host string, err error) {
	const remedy = "expected host:port or [ipv6]:port"
	if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
		return "", fmt.Errorf("address %q: put an IPv6 address in brackets, such as [::1]:%s", address, portDefault)
	}

	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("%w; %s", err, remedy)
	}

	if host == "" || strings.ContainsAny(host, ", /\t\r\n") {
		return "", fmt.Errorf("address %q: the host is invalid; %s", address, remedy)
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return "", fmt.Errorf("address %q: the port is not a number from 1 to 65535; %s", address, remedy)
	}
	return host, nil
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
