//! Limits of tokens and of files.

/// Shortest token. Protocol, "Connection".
pub const TOKEN_SIZE_BYTES_MIN: usize = 16;
/// Longest token.
pub const TOKEN_SIZE_BYTES_MAX: usize = 4096;
/// Most tokens in a file. Rotation needs two, and each one costs a hash per handshake.
pub const TOKEN_COUNT_MAX: usize = 16;
/// Largest token file: the most tokens of the greatest length in UTF-16, and as much for comments.
pub const TOKEN_FILE_SIZE_BYTES_MAX: usize = 4 * TOKEN_COUNT_MAX * TOKEN_SIZE_BYTES_MAX;
/// Largest PEM file. The bundle of all public authorities has about 250 KiB.
pub const PEM_FILE_SIZE_BYTES_MAX: usize = 4 << 20;
