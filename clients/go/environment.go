package ticketing

import (
	"cmp"
	"slices"
	"strings"
)

// The environment variables that configure a connection. The ticketing command reads them too.
const (
	variableURL         source = "TICKETING_URL"
	variableAddresses   source = "TICKETING_ADDRESSES"
	variableFingerprint source = "TICKETING_FINGERPRINT"
	variableToken       source = "TICKETING_TOKEN"
	variableTokenFile   source = "TICKETING_TOKEN_FILE"
	variableTLS         source = "TICKETING_TLS"
	variableCA          source = "TICKETING_TLS_CA"
	variableServerName  source = "TICKETING_TLS_SERVER_NAME"
)

// environment looks up a variable, like os.LookupEnv.
type environment func(name string) (string, bool)

func (e environment) target() (target, error) {
	given, err := e.withoutURL()
	if err != nil {
		return target{}, err
	}

	text, hasURL := e(string(variableURL))
	if !hasURL {
		if given.addresses == nil {
			given.addresses = []string{"127.0.0.1:" + portDefault}
			given.isAddressDefault = true
		}
		if given.ca != "" {
			given.tls = tlsVerified
		}
		return given, nil
	}

	t, err := variableURL.parseURL(text)
	if err != nil {
		return target{}, err
	}
	if name := t.contradiction(given); name != "" {
		return target{}, invalidf("%s contradicts %s; remove one of them", name, variableURL)
	}

	t.domain = either(t.domain, given.domain)
	t.tls = either(given.tls, t.tls)
	t.token = either(t.token, given.token)
	t.tokenFile = either(t.tokenFile, given.tokenFile)
	t.ca = either(t.ca, given.ca)
	t.serverName = either(t.serverName, given.serverName)
	return t, nil
}

// withoutURL returns the connection settings from the environment variables other than TICKETING_URL.
func (e environment) withoutURL() (t target, err error) {
	read := func(name source, clean func(string) string) string {
		text, isSet := e(string(name))
		if err == nil {
			err = name.checkSize(text)
		}
		if err != nil {
			return ""
		}
		if text = clean(text); isSet && text == "" {
			err = name.fault("it is empty; set a value, or remove the variable")
		}
		if name != variableToken && strings.Contains(text, "://") {
			err = name.fault("it is a URL; set %s instead", variableURL)
		}
		return text
	}
	same := func(text string) string { return text }

	t = target{
		source:     variableAddresses,
		token:      read(variableToken, same),
		tokenFile:  read(variableTokenFile, same),
		tls:        tlsMode(strings.ToLower(read(variableTLS, cleaned))),
		ca:         read(variableCA, same),
		serverName: read(variableServerName, cleaned),
	}
	hosts := read(variableAddresses, cleaned)
	digits := read(variableFingerprint, cleaned)

	switch {
	case err != nil:
		return target{}, err
	case !slices.Contains([]tlsMode{"", tlsOff, tlsSystem, tlsInsecure}, t.tls):
		return target{}, variableTLS.fault("it must be off, system or insecure")
	case t.token != "" && t.tokenFile != "":
		return target{}, invalidf("%s and %s are both set; remove one of them", variableToken, variableTokenFile)
	case t.tls != "" && t.ca != "":
		return target{}, invalidf("%s and %s are both set; remove one of them", variableTLS, variableCA)
	case hosts != "":
		if t.addresses, err = variableAddresses.parseHosts(strings.Split(hosts, ",")); err != nil {
			return target{}, err
		}
	}

	if digits != "" {
		t.domain, err = variableFingerprint.parseDomain(digits)
	}
	return t, err
}

// contradiction compares the URL's settings, t, with those given in other environment variables. It returns the
// name of the first variable that conflicts with the URL, or "" if none does.
func (t target) contradiction(given target) source {
	hasTLS := t.tls != tlsOff
	switch {
	case given.addresses != nil && !slices.Equal(sorted(t.addresses), sorted(given.addresses)):
		return variableAddresses
	case differ(t.domain, given.domain):
		return variableFingerprint
	case given.token != "" && t.hasOtherToken(withoutLineEnd(given.token)):
		return variableToken
	case given.tokenFile != "" && t.token != "", differ(t.tokenFile, given.tokenFile):
		return variableTokenFile
	case given.tls == tlsInsecure, given.tls == tlsOff && hasTLS, given.tls == tlsSystem && (!hasTLS || t.ca != ""):
		return variableTLS
	case given.ca != "" && !hasTLS, differ(t.ca, given.ca):
		return variableCA
	case given.serverName != "" && !hasTLS, differ(t.serverName, given.serverName):
		return variableServerName
	}
	return ""
}

func sorted[T cmp.Ordered](values []T) []T {
	values = slices.Clone(values)
	slices.Sort(values)
	return values
}

// either returns first, or second if first is the zero value.
func either[T comparable](first, second T) T {
	var unset T
	if first == unset {
		return second
	}
	return first
}

// differ reports whether the values are different and neither is the zero value.
func differ[T comparable](one, other T) bool { return either(one, other) != either(other, one) }
