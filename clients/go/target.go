package ticketing

import (
	"crypto/tls"
	"net"
	"os"
	"slices"
	"strings"
)

// FromURL returns a broker for the server or cluster in a URL of this form:
//
//	ticketing://[TOKEN@]HOST[:PORT][,…][?fingerprint=HEX&token_file=PATH]
//
// For TLS, use ticketings://, which also accepts ca=PATH and server_name=NAME. [WithToken] and [WithTLS] can
// supply what the URL leaves out, but must not contradict it. If a server refuses the token from token_file, the
// broker reads that file again, unless it is a pipe.
//
// The broker connects in the background, so FromURL fails only with [ErrInvalidInput]. To check the connection,
// call [Broker.Ready]. Close the broker when you are done.
func FromURL(url string, options ...Option) (*Broker, error) {
	t, err := source("URL").parseURL(url)
	if err != nil {
		return nil, err
	}
	return t.open(options)
}

// FromEnv returns a broker that is configured by TICKETING_URL and related environment variables, such as
// TICKETING_TOKEN_FILE. If none is set, it connects to 127.0.0.1:5225. See [FromURL] for the URL's format.
//
// The broker connects in the background, so FromEnv fails only with [ErrInvalidInput], for example if a variable
// is empty or contradicts the URL. Close the broker when you are done.
func FromEnv(options ...Option) (*Broker, error) {
	t, err := environment(os.LookupEnv).target()
	if err != nil {
		return nil, err
	}
	return t.open(options)
}

// tlsMode says whether to use TLS and how to verify the server. It is empty if neither the URL nor the
// environment specifies that.
type tlsMode string

const (
	tlsOff      tlsMode = "off"
	tlsVerified tlsMode = "verified" // Verify with the configured CAs, or else with the system's.
	tlsSystem   tlsMode = "system"
	tlsInsecure tlsMode = "insecure"
)

// target holds the connection settings from a URL or the environment. Missing settings are empty. Don't print or
// log a target, because it contains the client token.
type target struct {
	source           source   // Where the addresses came from, for error messages.
	addresses        []string // The servers, as host:port.
	isAddressDefault bool     // Neither a URL nor addresses were given.
	domain           Domain
	token, tokenFile string
	tls              tlsMode
	ca, serverName   string
}

func (t target) open(options []Option) (*Broker, error) {
	options, err := t.options(options)
	switch {
	case err != nil:
		return nil, err
	case t.domain.cluster:
		return OpenCluster(t.domain.fingerprint, t.addresses, options...)
	}
	return Open(t.addresses[0], options...)
}

// options reads the token file and the CA file, and returns the caller's options plus those for the target's
// settings.
func (t target) options(options []Option) ([]Option, error) {
	given, err := newSettings(nil, t.domain, options)
	if err != nil {
		return nil, err
	}
	if err := t.check(given); err != nil {
		return nil, err
	}

	if t.tokenFile != "" {
		if t.token, err = readToken(t.tokenFile, os.Open); err != nil {
			return nil, err
		}
	}
	options = append(slices.Clone(options), func(s *settings) error {
		s.isAddressDefault = t.isAddressDefault
		s.tokenFile = pathToReread(t.tokenFile)
		return nil
	})
	if t.token != "" {
		options = append(options, WithToken([]byte(t.token)))
	}

	if given.tls == nil && either(t.tls, tlsOff) == tlsOff {
		return options, nil
	}

	config := either(given.tls, &tls.Config{MinVersion: tls.VersionTLS12})
	config.ServerName = either(config.ServerName, t.serverName)
	config.InsecureSkipVerify = config.InsecureSkipVerify || t.tls == tlsInsecure
	if t.ca != "" {
		trusted, err := TrustCAFile(t.ca)
		if err != nil {
			return nil, err
		}
		if config.RootCAs != nil && !config.RootCAs.Equal(trusted.RootCAs) {
			return nil, errContradicts("RootCAs of WithTLS")
		}
		config.RootCAs = trusted.RootCAs
	}

	return append(options, WithTLS(config)), nil
}

// check returns an error if a setting is missing or conflicts with the caller's options. Open repeats some of
// these checks, but its errors quote the host, which could be a misplaced token.
func (t target) check(given *settings) error {
	isRemote := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return !isLoopback(host)
	}

	switch isCluster := len(t.addresses) > 1; {
	case isCluster && !t.domain.cluster:
		return t.source.fault("a cluster needs a fingerprint; use the one that `ticketing-server cluster new` printed")
	case !isCluster && t.domain.cluster:
		return t.source.fault("a single server has no fingerprint; remove it, or list all nodes")
	case t.token == "" && t.tokenFile == "" && given.token == nil && slices.ContainsFunc(t.addresses, isRemote):
		return t.source.fault("a remote host cannot be used without a token: set the server's client token; " +
			"only loopback addresses work without one")
	case given.token != nil && t.hasOtherToken(string(given.token)):
		return errContradicts("WithToken")
	case given.tls == nil && t.serverName != "" && either(t.tls, tlsOff) == tlsOff:
		return variableServerName.fault("it needs TLS; set %s or %s, or remove it", variableTLS, variableCA)
	case given.tls == nil:
		return nil
	case t.tls == tlsOff:
		return errContradicts("WithTLS")
	case t.tls != "" && given.tls.InsecureSkipVerify != (t.tls == tlsInsecure):
		return errContradicts("InsecureSkipVerify of WithTLS")
	case t.tls == tlsSystem && given.tls.RootCAs != nil:
		return errContradicts("RootCAs of WithTLS")
	case differ(t.serverName, given.tls.ServerName):
		return errContradicts("ServerName of WithTLS")
	}
	return nil
}

func (t target) hasOtherToken(token string) bool {
	return t.tokenFile != "" || differ(withoutLineEnd(t.token), token)
}

func errContradicts(option string) error {
	return invalidf("%s contradicts the URL or the environment; set it in only one place", option)
}

func withoutLineEnd(token string) string {
	return strings.TrimSuffix(strings.TrimSuffix(token, "\n"), "\r")
}
