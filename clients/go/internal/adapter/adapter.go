// Package adapter gives this project's adapters access to ticket state that is not in the public API.
package adapter

// MayHaveReleased reports whether a release that ended with ErrNotHeld had an earlier attempt, which may
// have released the lock. The argument is a *ticketing.Ticket. Package ticketing sets the function.
var MayHaveReleased func(ticket any) bool
