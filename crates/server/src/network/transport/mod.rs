//! Sockets, TLS handshakes, the runtime, and the limits of unauthenticated connections.

pub(crate) mod background;
pub(crate) mod fair_queue;
pub(crate) mod linger;
pub(crate) mod listener;
pub(crate) mod occupant;
pub(crate) mod reserved;
pub(crate) mod runtime;
pub(crate) mod socket;
pub(crate) mod source;
pub(crate) mod stream;
pub(crate) mod tls;
pub(crate) mod unauthenticated;
