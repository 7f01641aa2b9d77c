package ticketing

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"
)

const (
	// nameKeySizeBytesMax leaves room for the suffix of a minimum hold's key.
	nameKeySizeBytesMax = 124
	// nameHeadSizeBytesMax is how much of a longer name stays readable before its hash.
	nameHeadSizeBytesMax = nameKeySizeBytesMax - len("#") - 2*sha256.Size
)

var nameEscapes = strings.NewReplacer(" ", "%20", "\n", "%0A", "\r", "%0D", "%", "%25", "#", "%23")

// KeyForName returns a valid key for a name that comes from data, such as a path or a URL. All Ticketing
// adapters use this rule: space, LF, CR, % and # are percent-encoded, and a result above 124 bytes is cut
// and ends with # and its SHA-256. If the name is empty or not UTF-8, the error is ErrInvalidInput.
//
// It also changes some valid keys, such as those with %. So all programs that lock a key must adopt it
// together, or they no longer exclude each other.
func KeyForName(name string) (string, error) {
	key := nameEscapes.Replace(name)
	if key == "" || !utf8.ValidString(key) {
		return "", invalidf("lock name %q: it must be UTF-8 and not empty", name)
	}
	if len(key) <= nameKeySizeBytesMax {
		return key, nil
	}
	size := nameHeadSizeBytesMax
	for !utf8.RuneStart(key[size]) {
		size--
	}
	return fmt.Sprintf("%s#%x", key[:size], sha256.Sum256([]byte(key))), nil
}
