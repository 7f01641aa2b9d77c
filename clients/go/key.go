package ticketing

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"
)

const (
	// nameKeySizeBytesMax leaves room in a key for an adapter's suffix, such as "#min".
	nameKeySizeBytesMax = 124
	// nameHeadSizeBytesMax is how many bytes of an overlong name are kept in front of its hash.
	nameHeadSizeBytesMax = nameKeySizeBytesMax - len("#") - 2*sha256.Size
)

var nameEscapes = strings.NewReplacer(" ", "%20", "\n", "%0A", "\r", "%0D", "%", "%25", "#", "%23")

// KeyForName returns a valid key for a name that comes from data, such as a path or a URL. It percent-encodes
// space, LF, CR, % and #. If the result is longer than 124 bytes, its end is replaced with # and a SHA-256 hash.
// A name that is empty or not UTF-8 fails with [ErrInvalidInput].
//
// KeyForName also changes some valid keys, such as those that contain %. All programs that share a key must
// therefore adopt it together, or they will lock different keys.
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
