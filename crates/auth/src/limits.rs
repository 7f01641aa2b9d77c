//! Limits on tokens, token files and PEM files.

/// Minimum size of a token. See "Connection" in the client protocol.
pub const TOKEN_SIZE_BYTES_MIN: usize = 16;
/// Maximum size of a token.
pub const TOKEN_SIZE_BYTES_MAX: usize = 4096;
/// Maximum number of tokens in a token file. Rotation needs two, and each costs a hash per
/// handshake.
pub const TOKEN_COUNT_MAX: usize = 16;
/// Maximum size of a token file. It fits a full set of maximum-length tokens, with plenty of space
/// for comments.
pub const TOKEN_FILE_SIZE_BYTES_MAX: usize = 4 * TOKEN_COUNT_MAX * TOKEN_SIZE_BYTES_MAX;
/// Maximum size of a PEM file. For comparison, the bundle of all public CAs is about 250 KiB.
pub const PEM_FILE_SIZE_BYTES_MAX: usize = 4 << 20;
