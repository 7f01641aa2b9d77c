//! The state directory: the names and formats of all its files.

pub(crate) mod checked_file;
pub(crate) mod directory;
pub(crate) mod epoch_file;
pub(crate) mod member_file;
pub(crate) mod single;
pub(crate) mod start;
pub(crate) mod state_file;
