package ticketing

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"ticketing.example/ticketing-client/internal/wire"
)

const (
	variableClientName source = "TICKETING_CLIENT_NAME"
	// clientNameOff is the value that tells the broker not to send a name.
	clientNameOff = "off"
)

// WithClientName sets the name that operators see for this broker's locks: 1 to 96 bytes of UTF-8, or "off" to
// send no name. Without this option, every constructor reads TICKETING_CLIENT_NAME, and if that is not set, the
// name is host/pid/program. The server logs names, so don't include secrets.
func WithClientName(name string) Option {
	return func(s *settings) (err error) {
		s.clientName, err = source("WithClientName").parseClientName(name)
		return err
	}
}

// clientNameOfProcess returns the client name to use when WithClientName wasn't passed.
func clientNameOfProcess() (string, error) {
	if text, isSet := os.LookupEnv(string(variableClientName)); isSet {
		return variableClientName.parseClientName(text)
	}

	// If a sandbox hides the host name or the executable's path, that part of the name becomes "-". Don't use
	// os.Args[0]: some programs shift os.Args, so it could be a secret argument.
	host, _ := os.Hostname()
	path, _ := os.Executable()
	return defaultClientName(host, os.Getpid(), path), nil
}

// parseClientName cleans and validates a client name. Its error doesn't quote the text, which could be a
// misplaced client token.
func (s source) parseClientName(text string) (string, error) {
	name := cleaned(text)
	if name == "" || len(name) > wire.ClientNameSizeBytesMax || !utf8.ValidString(name) || strings.Contains(name, "://") {
		return "", s.fault("a client name must be 1 to %d bytes of UTF-8 and not a URL; change it, or use %s to send no name",
			wire.ClientNameSizeBytesMax, clientNameOff)
	}

	if strings.EqualFold(name, clientNameOff) {
		return clientNameOff, nil
	}
	return name, nil
}

func defaultClientName(host string, pid int, path string) string {
	_, program := filepath.Split(path)
	name := fmt.Sprintf("%s/%d/%s", truncated(either(host, "-"), hostNameSizeBytesMax), pid, either(program, "-"))
	return truncated(name, wire.ClientNameSizeBytesMax)
}

// truncated replaces invalid UTF-8 in text, and cuts it to at most sizeBytes without splitting a character.
func truncated(text string, sizeBytes int) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	return strings.ToValidUTF8(text[:min(len(text), sizeBytes)], "")
}
