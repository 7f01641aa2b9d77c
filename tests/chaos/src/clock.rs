//! The clock of this crate. Other files must not read one.

use std::time::Instant;

#[expect(clippy::disallowed_methods, reason = "this is clock.rs")]
pub(crate) fn now() -> Instant {
    Instant::now()
}
