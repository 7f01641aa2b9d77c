//! Which token a session has logged in with, and which keys it may use.

pub mod logins;
pub mod rights;
