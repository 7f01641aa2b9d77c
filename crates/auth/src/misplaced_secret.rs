//! Detects a private key that was given where a file path is expected.

use std::path::Path;

/// `-----BEGIN` in plain text, and in Base64 at each of the three possible byte alignments.
const PEM_MARKS: [&str; 4] = ["-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO"];

/// Whether `path` doesn't exist and looks like the content of a key file. Such a path must never
/// appear in any output.
pub fn is_misplaced_secret(path: &Path) -> bool {
    has_pem(&path.to_string_lossy()) && !path.exists()
}

/// Whether `text` contains PEM, either plain or Base64-encoded.
pub(crate) fn has_pem(text: &str) -> bool {
    // Remove white space, because Base64 is often wrapped across lines.
    let joined: String = text.split_whitespace().collect();
    PEM_MARKS.iter().any(|mark| joined.contains(mark))
}
