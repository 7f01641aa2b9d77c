//! The formats of snapshots. [`crate::snapshot::encode`] describes them.

pub(crate) mod encode;
pub(crate) mod export;

/// The first number of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Format {
    Plain = 1,
    /// With the since of waiters, and with long holds.
    Extended = 2,
}
