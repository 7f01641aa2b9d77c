package ticketing

import (
	"io"
	"os"
	"regexp"
	"strings"
)

// hiddenPath is what an error shows instead of a secret that was given as a path.
const hiddenPath = "(hidden: looks like PEM text, but a path is expected)"

// pemMark matches "-----BEGIN" in plain text, and in Base64 at each of the three byte alignments.
var pemMark = regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO`)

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

// shownPath returns the path for an error, or hiddenPath if no such file exists and the path looks like PEM text.
func shownPath(path string) string {
	if _, err := os.Stat(path); err == nil {
		return path
	}

	unwrapped := strings.Join(strings.Fields(path), "") // Base64 is often wrapped across lines.
	if pemMark.MatchString(unwrapped) {
		return hiddenPath
	}
	return path
}
