//! What `--version` prints after the name of the server or the command line.

/// The version, and in brackets the commit, if the build could find it out.
pub const TEXT: &str = env!("VERSION_TEXT");
