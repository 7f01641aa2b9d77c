package ticketing

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestErrorHidesASecretThatWasGivenAsAPath(t *testing.T) {
	secret := strings.Repeat("5e", 32)
	for path, isShown := range map[string]bool{
		"-----BEGIN PRIVATE KEY-----\nM" + secret + "\n": false,
		secret + ".pem": true,
	} {
		var cause *fs.PathError
		_, err := TrustCAFile(path)
		if !errors.As(err, &cause) || strings.Contains(err.Error()+cause.Path, secret) != isShown {
			t.Errorf("CA file %q: %v", path, err)
		}

		_, err = readToken(path, os.Open)
		if !errors.Is(err, fs.ErrNotExist) || errors.As(err, &cause) || strings.Contains(err.Error(), secret) {
			t.Errorf("token file %q: %v", path, err)
		}
	}
}
