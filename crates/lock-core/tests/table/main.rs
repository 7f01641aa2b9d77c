//! Tests of the lock table through its interface. One program builds faster than many.

mod bounds;
mod holds;
mod inspect;
mod model;
mod room;
mod save;
mod since;
mod snapshot;
