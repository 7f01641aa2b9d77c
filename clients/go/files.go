package ticketing

import (
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
)

// hiddenPath is what an error shows instead of a secret that was given as a path.
const hiddenPath = "(hidden: looks like PEM text, but a path is expected)"

// pemMark matches "-----BEGIN" in plain text, and in Base64 at each of the three byte alignments.
var pemMark = regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|0tLS0tQkVHSU|tLS0tLUJFR0lO`)

var errNotRegular = errors.New("it is not a regular file")

// opener opens a file for reading, like os.Open.
type opener func(path string) (*os.File, error)

// openRegular is an opener that refuses anything but a regular file, and so never waits for a pipe's writer.
func openRegular(path string) (*os.File, error) {
	// Look first, because even opening a pipe would wake its writer.
	if !isRegular(os.Stat(path)) {
		return nil, errNotRegular
	}

	// A pipe may have replaced the file since then.
	file, err := os.OpenFile(path, os.O_RDONLY|openNonblocking, 0)
	if err == nil && !isRegular(file.Stat()) {
		file.Close()
		return nil, errNotRegular
	}
	return file, err
}

func isRegular(info os.FileInfo, err error) bool { return err == nil && info.Mode().IsRegular() }

// readStart reads up to sizeBytesMax bytes from a file, pipe or device. If the path looks like a misplaced
// secret, the error hides it.
func readStart(path string, open opener, sizeBytesMax int64) ([]byte, error) {
	file, err := open(path)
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
