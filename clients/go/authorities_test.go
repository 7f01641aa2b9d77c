package ticketing

import (
	"bytes"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func saved(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ca.pem")
	expect(t, os.WriteFile(path, []byte(content), 0o600), nil)
	return path
}

func TestErrorOfACAFileNamesItAndTheCause(t *testing.T) {
	content, err := os.ReadFile(newAuthority(t).file)
	expect(t, err, nil)
	ca, _ := pem.Decode(content)
	ca.Bytes = bytes.Replace(ca.Bytes, []byte{2, 1, 1}, []byte{2, 1, 0xff}, 1) // The serial number 1 becomes -1, in DER.

	for path, cause := range map[string]string{
		saved(t, ""):                             "it contains no certificate",
		saved(t, string(pem.EncodeToMemory(ca))): "its certificate cannot be parsed (x509: negative serial number)",
		saved(t, "-----BEGIN CERTIFICATE-----\nA?AA\n-----END CERTIFICATE-----\n"): "its certificate is damaged",
		saved(t, strings.Repeat("x", caFileSizeBytesMax+1)):                        "it is larger than 4 MiB",
	} {
		_, err := TrustCAFile(path)
		if expect(t, err, ErrInvalidInput); !strings.Contains(err.Error(), path+": "+cause) {
			t.Error(err)
		}
	}
}
