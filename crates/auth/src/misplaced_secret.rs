//! Detects a private key or a token that was given where a file path is expected.

use std::path::Path;

/// `-----BEGIN` in plain text, and in Base64 at each of the three possible byte alignments.
const PEM_MARKS: [&str; 4] = ["-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO"];
/// The length of the tokens that `cluster new` and `openssl rand -hex 32` generate.
const TOKEN_HEX_DIGIT_COUNT: usize = 64;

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
    line.len() == TOKEN_HEX_DIGIT_COUNT && line.bytes().all(|byte| byte.is_ascii_hexdigit())
}
