// Package ticketing is a client for the Ticketing lock server: fair distributed locks with leases
// and fencing tokens.
//
//	broker, err := ticketing.FromEnv() // TICKETING_URL, by default 127.0.0.1:5225
//	if err != nil { ... }
//	defer broker.Close()
//
//	ticket, err := broker.Acquire(ctx, "order-1234", ticketing.AcquireOptions{
//		Wait:  5 * time.Second,  // how long to queue
//		Lease: 30 * time.Second, // how long the lock lasts if it is never released
//	})
//	if err != nil { ... }
//	defer ticket.Release(ctx)
//
// # Fencing
//
// If your process is paused, its lease can end and another client can get the lock. To protect your data, send
// [Ticket.Token] with every write. The database must refuse any token below the highest it has seen, in the same
// transaction as the write. Run your work with [Ticket.Context] to stop it when the lease ends.
//
// # Errors
//
// Use errors.Is to compare an error with the Err variables. The usual one is [ErrTimeout], which means that the
// lock wasn't granted in time. Don't start the work after any error from an acquire, including
// [ErrIndeterminate]. [IsRetryable] tells you whether repeating that acquire is safe and may succeed.
//
// # Time
//
// Leases are measured on Go's monotonic clock, which on some systems stops while the machine is suspended. The
// client detects a suspension by comparing that clock with the wall clock, and deducts the missing time from the
// lease. Setting the system's clock forward therefore shortens a lease too.
package ticketing
