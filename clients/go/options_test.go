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

func TestNilOptionValuesAreRefused(t *testing.T) {
	for _, option := range []Option{WithToken(nil), WithTLS(nil)} {
		_, err := Open("127.0.0.1:1", option)
		expect(t, err, ErrInvalidInput)
	}
}

func TestParseFingerprint(t *testing.T) {
	digits := strings.Repeat("0a", 32)
	fingerprint, err := ParseFingerprint(" " + strings.ToUpper(digits) + "\n")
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
