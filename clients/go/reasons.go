package ticketing

import (
	"errors"
	"fmt"
	"syscall"
)

// errnoRefusedWindows is WSAECONNREFUSED, which doesn't match syscall.ECONNREFUSED.
const errnoRefusedWindows syscall.Errno = 10061

// errNoHello means that a connection without TLS has received no byte. In this protocol, the server speaks first.
var errNoHello = errors.New("the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, " +
	"or else check the port, and any proxy or service mesh that waits for the client's first byte; " +
	"if this address is a proxy, the server behind it may be down")

// explainDial adds advice to the error of a socket that could not connect.
func (s *settings) explainDial(err error) error {
	isRefused := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errnoRefusedWindows)
	if isRefused && s.isAddressDefault {
		return reword(err, "nothing is listening on this address, which is the default because no URL was given; "+
			"set TICKETING_URL to your server's URL")
	}
	return fmt.Errorf("%w; check the address, and that the server is running", err)
}

// refusalReason explains a refused handshake to the listener. Calls return ErrUnauthorized itself, because programs
// may compare it with ==.
func (s *settings) refusalReason() string {
	switch hasToken := len(s.token) > 0; {
	case hasToken && s.domain.cluster:
		return "the cluster refused the token, or has a different fingerprint; check both"
	case hasToken:
		return "the server refused the token; check that it is this server's client token"
	case s.domain.cluster:
		return "the cluster needs a token, and none was given, or it has a different fingerprint; use the cluster's complete URL"
	}
	return "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST"
}
