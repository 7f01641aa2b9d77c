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
// A lease can end while the holder is paused. Pass Ticket.Token with every write to the protected
// resource. The resource must refuse any token below the highest it has seen, in the same
// transaction as the write. Do not use the lock after Ticket.ValidBefore: Ticket.Context returns a
// context that ends then.
//
// # Errors
//
// Every error matches one of the Err variables with errors.Is. They say what is known about the
// lock. After ErrIndeterminate, the server may have granted the lock: do not enter the critical
// section. IsRetryable says whether another acquire is safe and may succeed.
//
// # Time
//
// Deadlines use Go's monotonic clock. On Linux, it stops while the machine is suspended, but the
// lease on the server does not. Fencing tokens protect the resource in this case.
package ticketing
