package ticketingcron

import "ticketing.example/ticketing-client"

const markerSuffix = "#min"

// Key returns the key that a Locker or an Elector locks for a name. It joins prefix and name, and then escapes
// and shortens the result with [ticketing.KeyForName].
func Key(prefix, name string) (string, error) {
	return ticketing.KeyForName(prefix + name)
}
