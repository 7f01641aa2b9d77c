package ticketing

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

func TestErrorHidesASecretThatWasGivenAsAPath(t *testing.T) {
	secret := strings.Repeat("5e", 32)
	for path, isShown := range map[string]bool{
		secret:                             false,
		"# shop\r\n\"" + secret + "\"\r\n": false,
		"-----BEGIN PRIVATE KEY-----\nM" + secret + "\n": false,
		secret + ".pem": true,
	} {
		_, tokenErr := readToken(path)
		_, caErr := TrustCAFile(path)

		for _, err := range []error{tokenErr, caErr} {
			var cause *fs.PathError
			if !errors.As(err, &cause) || strings.Contains(err.Error()+cause.Path, secret) != isShown {
				t.Errorf("path %q: %v", path, err)
			}
		}
	}
}
