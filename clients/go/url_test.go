package ticketing

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

const (
	secret      = "s3cr3t"
	secretToken = secret + "-0123456789"
)

// expectSecret prints a value in every way. A token may also appear as the numbers of its bytes.
func expectSecret(t *testing.T, value any) {
	t.Helper()
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
		shown := fmt.Sprintf(verb, value)
		if strings.Contains(shown, secret) || strings.Contains(shown, strings.Trim(fmt.Sprint([]byte(secret)), "[]")) {
			t.Errorf("%s shows the token: %s", verb, shown)
		}
	}
}

func expectInvalid(t *testing.T, note string, err error, says ...string) {
	t.Helper()
	if !errors.Is(err, ErrInvalidInput) {
		t.Fatalf("%s: %v", note, err)
	}
	for _, text := range says {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("%s: want %q in: %v", note, text, err)
		}
	}
	expectSecret(t, err)
}

// resolve reads no file and opens no connection.
func resolve(url *string, variables map[string]string) (found target, err error) {
	if url != nil {
		found, err = source("URL").parseURL(*url)
	} else {
		found, err = environment(func(name string) (string, bool) {
			value, isSet := variables[name]
			return value, isSet
		}).target()
	}
	if err != nil {
		return found, err
	}
	return found, found.check(&settings{})
}

type tableSettings struct {
	Addresses                   []string
	TLS, Fingerprint, Token, CA string
	TokenFile                   string `json:"token_file"`
	ServerName                  string `json:"server_name"`
}

func inTableForm(t target) tableSettings {
	s := tableSettings{t.addresses, string(either(t.tls, tlsOff)), "", t.token, t.ca, t.tokenFile, t.serverName}
	if t.ca != "" {
		s.TLS = "ca"
	} else if t.tls == tlsVerified {
		s.TLS = "system"
	}
	if t.domain.cluster {
		s.Fingerprint = t.domain.String()
	}
	return s
}

func TestURLTable(t *testing.T) {
	var table struct {
		Secret    string
		CaseCount int `json:"case_count"`
		Cases     []struct {
			ID, Expect  string
			URL         *string
			Environment map[string]string
			Settings    tableSettings
			Says        []string
		}
	}
	data, err := os.ReadFile("../../vectors/inputs/urls.json")
	expect(t, err, nil)
	expect(t, json.Unmarshal(data, &table), nil)
	if table.Secret != secret || table.CaseCount == 0 || len(table.Cases) != table.CaseCount {
		t.Fatalf("secret %q, %d cases of %d", table.Secret, len(table.Cases), table.CaseCount)
	}
	for _, c := range table.Cases {
		found, err := resolve(c.URL, c.Environment)
		if c.Expect != "ok" {
			expectInvalid(t, c.ID, err, c.Says...)
		} else if err != nil || !reflect.DeepEqual(inTableForm(found), c.Settings) {
			t.Errorf("%s: %+v, %v", c.ID, inTableForm(found), err)
		}
	}
}

func TestAHugeURLOrVariableIsRefusedByItsLength(t *testing.T) {
	huge := strings.Repeat("a", 65_537)
	_, err := resolve(&huge, nil)
	expectInvalid(t, "URL", err, "longer than 65536 bytes")
	_, err = resolve(nil, map[string]string{"TICKETING_ADDRESSES": huge})
	expectInvalid(t, "variable", err, "TICKETING_ADDRESSES: it is longer than 65536 bytes")
}

func TestSettingsSurviveTheirURLAndFaultsShowNoToken(t *testing.T) {
	const seed, roundCount = 20240607, 2000
	t.Log("seed", seed)
	random := rand.New(rand.NewSource(seed))
	pick := func(choices ...string) string { return choices[random.Intn(len(choices))] }
	text := func() (text string) {
		for i := random.Intn(12); i >= 0; i-- {
			text += pick(strings.Split("aZ09:/?#[]@%&=+,.\\\"' \t\nä€🔒", "")...)
		}
		return text
	}
	escape := func(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
	refusedCount := 0
	for range roundCount {
		want, start := target{source: "URL", tls: tlsOff, tokenFile: pick("", text())}, "ticketing://"
		if random.Intn(2) == 0 {
			want.tls, want.ca, want.serverName, start = tlsVerified, pick("", text()), pick("", "n_1-b.", "::1"), "ticketings://"
		}
		if want.tokenFile == "" {
			want.token = secretToken + text()
			start += escape(want.token) + "@"
		}
		for i := 2 * random.Intn(3); i >= 0; i-- {
			host := pick("a.example", "n_1-b", "10.0.0.1", "[::1]", "[fe80::a:1]")
			want.addresses = append(want.addresses, fmt.Sprint(host, ":", 1+random.Intn(65535)))
		}
		if want.domain.cluster = len(want.addresses) > 1; want.domain.cluster {
			random.Read(want.domain.fingerprint[:])
		}
		var query []string
		for i, value := range []string{inTableForm(want).Fingerprint, want.tokenFile, want.ca, want.serverName} {
			if value != "" {
				query = append(query, urlParameters[i]+"="+escape(value))
			}
		}
		whole := start + strings.Join(want.addresses, ",") + pick("?", "/?") + strings.Join(query, "&")
		if found, err := resolve(&whole, nil); err != nil || !reflect.DeepEqual(found, want) {
			t.Fatalf("%s: %+v, %v", whole, found, err)
		}

		at := random.Intn(len(whole))
		changed := whole[:at] + pick(text(), "", "\xff", secretToken) + whole[min(len(whole), at+random.Intn(20)):]
		if _, err := resolve(&changed, nil); err != nil {
			expectInvalid(t, changed, err)
			refusedCount++
		}
	}
	if refusedCount < roundCount/2 {
		t.Errorf("only %d changed URLs were refused", refusedCount)
	}
}

// settingsOf returns the settings of a broker, without opening it.
func settingsOf(variables map[string]string, options ...Option) (*settings, error) {
	found, _ := resolve(nil, variables) // The options are checked with it again.
	options, err := found.options(options)
	if err != nil {
		return nil, err
	}
	return newSettings(found.addresses, found.domain, options)
}

func TestTokenFilesAsPeopleSaveThem(t *testing.T) {
	const token = secretToken + " à"
	path := filepath.Join(t.TempDir(), "token")
	variables := map[string]string{"TICKETING_TOKEN_FILE": path}
	for _, missing := range []string{secretToken, "k8Qz/" + secretToken, strings.Repeat(secretToken, 200)} {
		_, err := settingsOf(map[string]string{"TICKETING_TOKEN_FILE": missing})
		expectInvalid(t, "no file", err, "TICKETING_TOKEN_FILE")
	}
	largest := token + strings.Repeat("\n", 256<<10-len(token))
	for i, content := range []string{token, token + "\n", "\ufeff" + token + "\r\n", "# new\r \t\r\t\"" + token + "\" \rolder",
		"'" + token + "'", largest} {
		expect(t, os.WriteFile(path, []byte(content), 0o600), nil)
		if s, err := settingsOf(variables); err != nil || string(s.token) != token {
			t.Errorf("file %d: %v", i, err)
		}
	}
	for says, content := range map[string]string{"no token": "\n# " + token, "6 bytes": secret, "UTF-16": "\xff\xfea\x00", "256 KiB": largest + "\n"} {
		expect(t, os.WriteFile(path, []byte(content), 0o600), nil)
		_, err := settingsOf(variables)
		expectInvalid(t, says, err, path, says)
	}
}

func TestTokenFilesGiveATokenOfTheServer(t *testing.T) {
	var table struct {
		Cases []struct {
			Note, Hex string
			Outcomes  []string `json:"client_outcomes"`
		}
	}
	text, err := os.ReadFile("../../vectors/auth/token-files.json")
	expect(t, err, nil)
	expect(t, json.Unmarshal(text, &table), nil)

	path := filepath.Join(t.TempDir(), "token")
	count := 0
	for _, c := range table.Cases {
		if len(c.Outcomes) == 0 {
			continue
		}
		content, err := hex.DecodeString(c.Hex)
		expect(t, err, nil)
		expect(t, os.WriteFile(path, content, 0o600), nil)

		outcome := "reject"
		if s, err := settingsOf(map[string]string{"TICKETING_TOKEN_FILE": path}); !errors.Is(err, ErrInvalidInput) {
			outcome = hex.EncodeToString(s.token)
		}
		if outcome != c.Outcomes[0] {
			t.Errorf("%s: got %s, want %s", c.Note, outcome, c.Outcomes[0])
		}
		count++
	}
	if count == 0 {
		t.Error("the table has no case for clients")
	}
}

func TestOptionsAddToTheEnvironmentButDoNotContradictIt(t *testing.T) {
	type variables = map[string]string
	withURL := func(url string) variables { return variables{"TICKETING_URL": url} }
	token, roots := WithToken([]byte(secretToken)), x509.NewCertPool()
	s, err := settingsOf(withURL("ticketings://a.test?server_name=locks"), token, WithTLS(&tls.Config{RootCAs: roots}))
	if err != nil || string(s.token) != secretToken || s.tls.ServerName != "locks" || s.tls.RootCAs != roots || s.tls.InsecureSkipVerify {
		t.Errorf("token and authorities beside a URL: %v", err)
	}
	s, err = settingsOf(variables{"TICKETING_TLS_SERVER_NAME": "locks", "TICKETING_TOKEN": secretToken + "\n"}, token, WithTLS(&tls.Config{}))
	if err != nil || s.tls.ServerName != "locks" {
		t.Errorf("TLS beside a server name: %v", err)
	}
	if s, err = settingsOf(variables{"TICKETING_TLS": "insecure"}); err != nil || !s.tls.InsecureSkipVerify {
		t.Errorf("insecure: %v", err)
	}
	for _, c := range []struct {
		variables variables
		option    Option
		says      string
	}{
		{withURL("ticketing://" + secretToken + "x@a.test"), token, "WithToken"},
		{withURL("ticketing://a.test?token_file=t"), token, "WithToken"},
		{withURL("ticketing://localhost"), WithTLS(&tls.Config{}), "WithTLS"},
		{withURL("ticketings://localhost"), WithTLS(&tls.Config{InsecureSkipVerify: true}), "InsecureSkipVerify"},
		{withURL("ticketings://localhost?server_name=a"), WithTLS(&tls.Config{ServerName: "b"}), "ServerName"},
		{variables{"TICKETING_TLS": "insecure"}, WithTLS(&tls.Config{}), "InsecureSkipVerify"},
		{variables{"TICKETING_TLS": "system"}, WithTLS(&tls.Config{RootCAs: roots}), "RootCAs"},
	} {
		_, err := settingsOf(c.variables, c.option)
		expectInvalid(t, fmt.Sprint(c.variables), err, c.says, "contradicts")
	}
}

func TestATokenInTheWrongPlaceIsNotShown(t *testing.T) {
	whole := "ticketing://" + secretToken + "@127.0.0.1:1"
	for _, address := range []string{whole, secretToken + "@127.0.0.1:1"} {
		_, err := Open(address)
		expectInvalid(t, "Open", err, "FromURL")
		_, err = OpenCluster(Fingerprint{}, []string{"127.0.0.1:1", "127.0.0.1:1", address})
		expectInvalid(t, "OpenCluster", err, "FromURL")
	}
	asHost := "ticketing://" + secretToken
	_, err := resolve(&asHost, nil)
	expectInvalid(t, "a host", err, "without a token")
	_, err = resolve(nil, map[string]string{"TICKETING_ADDRESSES": whole})
	expectInvalid(t, "addresses", err, "TICKETING_ADDRESSES")
	_, err = FromURL("ticketing://" + secret + "@127.0.0.1:1")
	expectInvalid(t, "a short token", err, "6 bytes")
}

func TestABrokerFromAURLShowsNoToken(t *testing.T) {
	s := listen(t)
	s.verdict = 0
	reasons := make(chan error, 1)
	listener := Listener{Disconnected: func(address string, reason error) {
		select {
		case reasons <- fmt.Errorf("%s: %w", address, reason):
		default:
		}
	}}
	b, err := FromURL("ticketing://"+secretToken+"@"+s.address(), WithListener(listener))
	expect(t, err, nil)
	defer b.Close()
	s.accept()
	expectSecret(t, await(t, reasons))
	b.Close()
	_, err = b.Acquire(background, "a", AcquireOptions{Lease: time.Second})
	for _, value := range []any{err, b, struct{ b *Broker }{b}, WithToken([]byte(secretToken))} {
		expectSecret(t, value)
	}
}
