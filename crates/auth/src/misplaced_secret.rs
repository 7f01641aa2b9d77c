//! Recognises a key or a token that was given instead of the path of its file.

use std::path::Path;

/// `-----BEGIN` as it is, and in Base64. Text before it can shift the encoding in three ways.
const PEM_MARKS: [&str; 4] = ["-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO"];
/// The length of the tokens that `cluster new` and `openssl rand -hex 32` generate.
const TOKEN_HEX_DIGIT_COUNT: usize = 64;

/// For the programs: whether a path names no file, and looks like the content of a key file or a
/// token file. No output may show such a path.
pub fn is_misplaced_secret(path: &Path) -> bool {
    let text = path.to_string_lossy();
    (has_pem(&text) || text.lines().any(is_generated_token)) && !path.exists()
}

/// Whether a text contains PEM, as it is or in Base64.
pub(crate) fn has_pem(text: &str) -> bool {
    // Base64 is often wrapped.
    let joined: String = text.split_whitespace().collect();
    PEM_MARKS.iter().any(|mark| joined.contains(mark))
}

fn is_generated_token(line: &str) -> bool {
    let line = line.trim_matches(|each: char| each.is_whitespace() || "\"'\u{feff}".contains(each));
    line.len() == TOKEN_HEX_DIGIT_COUNT && line.bytes().all(|byte| byte.is_ascii_hexdigit())
}
