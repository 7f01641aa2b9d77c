package ticketing

import (
	"errors"
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	token := WithToken(make([]byte, 16))
	for _, c := range []struct {
		address string
		options []Option
		valid   bool
	}{
		{"127.0.0.1:5225", nil, true},
		{"127.9.9.9:1", nil, true},
		{"localhost:65535", nil, true},
		{"[::1]:5225", nil, true},
		{"locks.example:5225", []Option{token}, true},
		{"locks.example:5225", nil, false},
		{"192.0.2.1:5225", nil, false},
		{"5225", []Option{token}, false},
		{"a\tb", []Option{token}, false},
		{"127.0.0.1:", []Option{token}, false},
		{"127.0.0.1:0", []Option{token}, false},
		{"127.0.0.1:65536", []Option{token}, false},
		{"127.0.0.1:http", []Option{token}, false},
		{"::1:5225", []Option{token}, false},
		{":5225", []Option{token}, false},
		{"a:1,b:2", []Option{token}, false},
		{"", nil, false},
	} {
		_, err := newSettings([]string{c.address}, Domain{}, c.options)
		if (err == nil) != c.valid || (err != nil && !errors.Is(err, ErrInvalidInput)) {
			t.Errorf("%q: %v", c.address, err)
		}
	}
}

func TestSettings(t *testing.T) {
	for name, c := range map[string]struct {
		option Option
		valid  bool
	}{
		"token 15":      {WithToken(make([]byte, 15)), false},
		"token 16":      {WithToken(make([]byte, 16)), true},
		"token 4096":    {WithToken(make([]byte, 4096)), true},
		"token 4097":    {WithToken(make([]byte, 4097)), false},
		"token nil":     {WithToken(nil), false},
		"pending 0":     {WithPendingLimit(0), false},
		"pending 1":     {WithPendingLimit(1), true},
		"pending 16384": {WithPendingLimit(16_384), true},
		"pending 16385": {WithPendingLimit(16_385), false},
	} {
		_, err := newSettings([]string{"127.0.0.1:1"}, Domain{}, []Option{c.option})
		if (err == nil) != c.valid || (err != nil && !errors.Is(err, ErrInvalidInput)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClusterSettings(t *testing.T) {
	for count := range 7 {
		var addresses []string
		for len(addresses) < count {
			addresses = append(addresses, "127.0.0.1:1")
		}
		broker, err := OpenCluster(Fingerprint{}, addresses)
		if (err == nil) != (count == 3 || count == 5) {
			t.Errorf("%d addresses: %v", count, err)
		}
		if err == nil {
			broker.Close()
		}
	}
	digits := strings.Repeat("0a", 32)
	fingerprint, err := ParseFingerprint(digits)
	if err != nil || fingerprint.String() != digits {
		t.Errorf("%v, %v", fingerprint, err)
	}
	for _, wrong := range []string{"", digits[2:], digits + "00", "x" + digits[1:]} {
		if _, err := ParseFingerprint(wrong); !errors.Is(err, ErrInvalidInput) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestDomains(t *testing.T) {
	single, cluster := Domain{}, Domain{true, Fingerprint{1}}
	if _, ok := single.Fingerprint(); ok || single.String() != "single" {
		t.Error(single)
	}
	if got, ok := cluster.Fingerprint(); !ok || got != (Fingerprint{1}) || cluster == (Domain{true, Fingerprint{2}}) {
		t.Error(cluster)
	}
}

func TestValuesLoseWhatPeopleAddWithoutMeaningIt(t *testing.T) {
	for ending, rest := range map[string]string{"\n": "", "\r\n": "", "\r": "", "\n\n": "\n", "\n\r": "\n", "\r\r": "\r", " ": " "} {
		s, err := newSettings([]string{" a.test\t", "[::1]", "c.test:1\n"}, Domain{}, []Option{WithToken([]byte("0123456789abcdef" + ending))})
		expect(t, err, nil)
		if string(s.token) != "0123456789abcdef"+rest || strings.Join(s.addresses, ",") != "a.test:5225,[::1]:5225,c.test:1" {
			t.Errorf("%q: token %q, addresses %q", ending, s.token, s.addresses)
		}
	}
	if got, err := ParseFingerprint(" " + strings.Repeat("AB", 32) + "\n"); err != nil || got[31] != 0xab {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := newSettings([]string{"::1"}, Domain{}, nil); err == nil || !strings.Contains(err.Error(), "brackets") {
		t.Error(err)
	}
}
