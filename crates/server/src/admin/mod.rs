//! What both ends of the admin socket share: its path and its lines.

pub(crate) mod change_lines;
pub(crate) mod lock_lines;
pub(crate) mod place;
