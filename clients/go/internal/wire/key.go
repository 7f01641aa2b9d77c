package wire

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// CheckKey returns an error unless the key is 1–128 bytes of UTF-8 without space, LF and CR.
func CheckKey(key string) error {
	if len(key) >= KeySizeBytesMin && len(key) <= KeySizeBytesMax &&
		!strings.ContainsAny(key, " \n\r") && utf8.ValidString(key) {
		return nil
	}
	return fmt.Errorf("key %q (%d bytes): a key must be %d to %d bytes of UTF-8, with no spaces or line breaks; "+
		"KeyForName turns a name into a valid key",
		key[:min(len(key), KeySizeBytesMax)], len(key), KeySizeBytesMin, KeySizeBytesMax)
}

// KeySet returns the keys of a set in ascending byte order without duplicates. If one key remains,
// it is sent like a single key. The argument is not changed.
func KeySet(keys []string) ([]string, error) {
	unique := slices.Clone(keys)
	slices.Sort(unique) // Like the protocol, Go compares strings by their bytes.
	unique = slices.Compact(unique)

	for _, key := range unique {
		if err := CheckKey(key); err != nil {
			return nil, err
		}
	}

	if len(unique) < 1 || len(unique) > SetKeyCountMax {
		return nil, fmt.Errorf("the key set has %d keys; expected 1 to %d distinct keys", len(unique), SetKeyCountMax)
	}
	return unique, nil
}
