//! Detects a private key or a token that was given where a file path is expected.

use std::path::Path;

/// `-----BEGIN` in plain text, and in Base64 at each of the three possible byte alignments.
const PEM_MARKS: [&str; 4] = ["-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO"];
/// The length of 16 random bytes in hex, as `openssl rand -hex 16` prints them.
const TOKEN_HEX_DIGIT_COUNT_MIN: usize = 32;
/// The length of 16 random bytes in Base64, with the padding.
const TOKEN_BASE64_SIZE_BYTES_MIN: usize = 24;

/// Whether `path` doesn't exist and looks like the content of a key file or a token file. Such a
/// path must never appear in any output.
pub fn is_misplaced_secret(path: &Path) -> bool {
    let text = path.to_string_lossy();
    (has_pem(&text) || text.lines().any(is_generated_token)) && !path.exists()
}

/// Whether `text` contains PEM, either plain or Base64-encoded.
pub(crate) fn has_pem(text: &str) -> bool {
    // Remove white space, because Base64 is often wrapped across lines.
    let joined: String = text.split_whitespace().collect();
    PEM_MARKS.iter().any(|mark| joined.contains(mark))
}

fn is_generated_token(line: &str) -> bool {
    let line = line.trim_matches(|each: char| each.is_whitespace() || "\"'\u{feff}".contains(each));
    let is_hex = line.bytes().all(|byte| byte.is_ascii_hexdigit());
    // Without its padding, Base64 can't be told from a path.
    let is_base64 = line.ends_with('=')
        && line.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/-_=".contains(&byte));

    is_hex && line.len() >= TOKEN_HEX_DIGIT_COUNT_MIN
        || is_base64 && line.len() >= TOKEN_BASE64_SIZE_BYTES_MIN
}
