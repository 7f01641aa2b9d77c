package ticketing

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// hiddenPath is what an error shows instead of a secret that was given as a path.
const hiddenPath = "(hidden: looks like PEM text or a token, but a path is expected)"

var (
	// pemMark matches "-----BEGIN" in plain text, and in Base64 at each of the three byte alignments.
	pemMark        = regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO`)
	generatedToken = regexp.MustCompile(`^[0-9A-Fa-f]{64}$`)
)

// readStart reads up to sizeBytesMax bytes from a file, pipe or device. If the path looks like a misplaced
// secret, the error hides it.
func readStart(path string, sizeBytesMax int64) ([]byte, error) {
	file, err := os.Open(path)
	if pathError, ok := err.(*os.PathError); ok {
		pathError.Path = shownPath(path)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return io.ReadAll(io.LimitReader(file, sizeBytesMax))
}

// shownPath returns the path for an error, or hiddenPath if no such file exists and the path looks like PEM text
// or a client token.
func shownPath(path string) string {
	if _, err := os.Stat(path); err == nil {
		return path
	}

	unwrapped := strings.Join(strings.Fields(path), "") // Base64 is often wrapped across lines.
	if pemMark.MatchString(unwrapped) || slices.ContainsFunc(strings.Split(path, "\n"), isGeneratedToken) {
		return hiddenPath
	}
	return path
}

func isGeneratedToken(line string) bool {
	isPadding := func(r rune) bool { return unicode.IsSpace(r) || r == '"' || r == '\'' || r == byteOrderMark }
	return generatedToken.MatchString(strings.TrimFunc(line, isPadding))
}
