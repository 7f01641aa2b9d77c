package ticketing

import (
	"strings"

	"ticketing.example/ticketing-client/internal/wire"
)

// readToken returns the first token of a file. The file may be UTF-8 or UTF-16, with any line ends.
func readToken(path string) (string, error) {
	fault := func(format string, args ...any) error {
		args = append(append([]any{path}, args...), wire.TokenSizeBytesMin, wire.TokenSizeBytesMax)
		return invalidf("token file %s: "+format+"; use a file with the server's client token, %d to %d bytes", args...)
	}
	content, err := readStart(path, tokenFileSizeBytesMax+1)
	if err != nil {
		return "", fault("it cannot be read (%w)", err)
	}
	if len(content) > tokenFileSizeBytesMax {
		return "", fault("it is larger than %d KiB", tokenFileSizeBytesMax>>10)
	}
	for _, line := range strings.FieldsFunc(string(toUTF8(content)), func(r rune) bool { return r == '\r' || r == '\n' }) {
		line = strings.Trim(strings.TrimPrefix(line, string(byteOrderMark)), " \t")
		if line == "" || line[0] == '#' {
			continue
		}
		token := unquoted(line)
		if len(token) < wire.TokenSizeBytesMin || len(token) > wire.TokenSizeBytesMax {
			return "", fault("its token has %d bytes", len(token))
		}
		return token, nil
	}
	return "", fault("it contains no token")
}
