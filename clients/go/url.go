package ticketing

import (
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The errors in this file don't quote the URL, because any part of it could be a misplaced token.

var (
	urlParameters = []string{"fingerprint", "token_file", "ca", "server_name"}
	urlScheme     = regexp.MustCompile(`^(?i)ticketing(s?)://`)
	urlName       = regexp.MustCompile(`^[\w.-]+$`)
	urlBrackets   = regexp.MustCompile(`^\[([[:xdigit:]:.]+)\](:.*)?$`)
)

const semicolonFault = "separate addresses with commas, not with semicolons"

// source is where a setting came from, such as "URL" or a variable's name. Error messages include it.
type source string

func (s source) fault(format string, args ...any) error {
	return invalidf(string(s)+": "+format, args...)
}

// checkSize returns an error if a URL or an environment variable is too long to be valid.
func (s source) checkSize(text string) error {
	if len(text) > settingSizeBytesMax {
		return s.fault("it is longer than %d bytes; check where its value comes from", settingSizeBytesMax)
	}
	return nil
}

// parseURL parses a connection URL. It allows missing settings, because environment variables and options may
// supply them later.
func (s source) parseURL(text string) (target, error) {
	if err := s.checkSize(text); err != nil {
		return target{}, err
	}

	text = cleaned(text)
	t, err := s.parseCleanedURL(text)
	if at := strings.IndexFunc(text, isPasted); err != nil && at >= 0 {
		first, _ := utf8.DecodeRuneInString(text[at:])
		return target{}, fmt.Errorf("%w; it has the character %U, which may come from pasting: remove it", err, first)
	}
	return t, err
}

func (s source) parseCleanedURL(text string) (target, error) {
	scheme := urlScheme.FindStringSubmatch(text)
	switch {
	case scheme == nil:
		return target{}, s.fault("it must begin with ticketing://, or with ticketings:// for TLS")
	case strings.Contains(text, "#"):
		return target{}, s.fault("it contains a #; escape it as %%23")
	case strings.Contains(text, " ") || strings.ContainsFunc(text, unicode.IsControl):
		return target{}, s.fault("it contains a space or a control character; remove it, or escape it (a space is %%20)")
	}

	location, query, _ := strings.Cut(text[len(scheme[0]):], "?")
	authority, path, _ := strings.Cut(location, "/")
	if path != "" {
		return target{}, s.fault("it contains a path; remove it, or escape any / in the token as %%2F")
	}

	t := target{source: s, tls: tlsOff}
	if scheme[1] != "" {
		t.tls = tlsVerified
	}

	var err error
	at := strings.LastIndex(authority, "@")
	if at >= 0 {
		if t.token, err = s.decode("the token", authority[:at]); err != nil {
			return target{}, err
		}
	}
	if t.addresses, err = s.parseHosts(strings.Split(authority[at+1:], ",")); err != nil {
		return target{}, err
	}

	values, err := s.parseQuery(query)
	if err != nil {
		return target{}, err
	}
	t.tokenFile = values["token_file"]
	t.ca = values["ca"]
	t.serverName = cleaned(values["server_name"])
	switch {
	case values["server_name"] != "" && (t.serverName == "" || strings.ContainsFunc(t.serverName, isBlank)):
		return target{}, s.fault("server_name is empty or contains whitespace; use a name from the certificate")
	case t.tls == tlsOff && (t.ca != "" || t.serverName != ""):
		return target{}, s.fault("ca and server_name need TLS; start the URL with ticketings://")
	case t.token != "" && t.tokenFile != "":
		return target{}, s.fault("it contains both a token and token_file; remove one of them")
	}

	if digits, isGiven := values["fingerprint"]; isGiven {
		t.domain, err = s.parseDomain(cleaned(digits))
	}
	return t, err
}

// parseHosts validates a list of 1, 3 or 5 hosts, and returns them as host:port.
func (s source) parseHosts(hosts []string) (addresses []string, err error) {
	if strings.Contains(strings.Join(hosts, ","), ";") {
		return nil, s.fault(semicolonFault)
	}

	addresses = make([]string, len(hosts))
	for i, host := range hosts {
		if addresses[i], err = s.parseHost(strings.TrimFunc(host, isBlank)); err != nil {
			return nil, err
		}
	}

	if count := len(hosts); count != 1 && count != 3 && count != 5 {
		return nil, s.fault("it has %d hosts; expected 1 for a single server, or 3 or 5 for a cluster", count)
	}
	return addresses, nil
}

func (s source) parseHost(text string) (string, error) {
	host, port, hasPort := strings.Cut(text, ":")
	isValid := !strings.ContainsAny(text, "[]") && !strings.Contains(port, ":")
	if parts := urlBrackets.FindStringSubmatch(text); parts != nil {
		ip, err := netip.ParseAddr(parts[1])
		host = "[" + parts[1] + "]"
		isValid = err == nil && ip.Is6()
		port, hasPort = strings.CutPrefix(parts[2], ":")
	} else if isValid && !urlName.MatchString(host) {
		return "", s.fault("a host is missing or invalid; expected an IP address, or a name made of letters, digits, '.', '-' and '_'")
	}
	if !isValid {
		return "", s.fault("a host is invalid; put IPv6 addresses (and only those) in brackets: [::1]:%s", portDefault)
	}

	if !hasPort {
		port = portDefault
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return "", s.fault("a port is invalid; expected a number from 1 to 65535")
	}
	return host + ":" + strconv.FormatUint(number, 10), nil
}

func (s source) parseQuery(query string) (values map[string]string, err error) {
	if query == "" {
		return nil, nil
	}

	values = map[string]string{}
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !slices.Contains(urlParameters, name):
			return nil, s.fault("unknown parameter; expected one of %s. A token goes before @, with any ? escaped as %%3F",
				strings.Join(urlParameters, ", "))
		case values[name] != "":
			return nil, s.fault("%s appears twice; remove one", name)
		}
		if values[name], err = s.decode(name, value); err != nil {
			return nil, err
		}
	}

	return values, nil
}

func (s source) decode(part, text string) (string, error) {
	value, err := url.PathUnescape(text) // Don't pass this error on, because it quotes part of the text.
	switch {
	case text == "":
		return "", s.fault("%s is empty; set a value, or remove it", part)
	case err != nil:
		return "", s.fault("%s contains an invalid %% escape; write a literal %% as %%25", part)
	case !utf8.ValidString(value) || strings.Contains(value, "\x00"):
		return "", s.fault("%s must be UTF-8 with no NUL bytes; check its percent-encoding", part)
	}
	return value, nil
}

func (s source) parseDomain(digits string) (Domain, error) {
	fingerprint, err := ParseFingerprint(digits) // Don't pass this error on, because it quotes the digits.
	if err != nil || len(digits) != 2*len(fingerprint) {
		return Domain{}, s.fault("the fingerprint must be %d hexadecimal digits, as printed by the server", 2*len(fingerprint))
	}
	return Domain{true, fingerprint}, nil
}
