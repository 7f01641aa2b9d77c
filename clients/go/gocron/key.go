package ticketingcron

import "ticketing.example/ticketing-client"

const markerSuffix = "#min"

// Key returns the key of the lock for a name. All Ticketing adapters use this rule: space, LF, CR, %
// and # are percent-encoded, and a result above 124 bytes is cut and ends with # and its SHA-256.
func Key(prefix, name string) (string, error) {
	return ticketing.KeyForName(prefix + name)
}
