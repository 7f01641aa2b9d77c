//! Turns any name into a key, as the adapters of other clients do.
//! See "Adapters" in `clients/BEHAVIOUR.md`.

use crate::error::Error;
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use std::fmt::Write;
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;

/// Maximum size of a generated key. It leaves space for the `#min` suffix of a minimum-hold key.
const NAME_SIZE_BYTES_MAX: usize = KEY_SIZE_BYTES_MAX - "#min".len();
/// Maximum number of bytes of an overlong name to keep in front of the `#` and the hash.
const START_SIZE_BYTES_MAX: usize = NAME_SIZE_BYTES_MAX - "#".len() - 2 * SHA256_OUTPUT_LEN;

/// Turns a name that comes from data, such as a path or a URL, into a valid key.
///
/// Space, LF, CR, `%` and `#` are escaped. A result of more than 124 bytes is shortened, and ends
/// with its SHA-256. The function of this name in the other clients gives the same key.
///
/// It also changes some valid keys, such as those with `%`. All programs that lock such a key must
/// adopt the function together, or they no longer exclude each other.
///
/// ```
/// let key = ticketing_client::key_for_name("uploads/Q3 report.pdf")?;
/// assert_eq!(key, "uploads/Q3%20report.pdf");
/// # Ok::<(), ticketing_client::Error>(())
/// ```
///
/// # Errors
/// [`Error::InvalidInput`] if the name is empty.
pub fn key_for_name(name: &str) -> Result<String, Error> {
    if name.is_empty() {
        return Err(Error::invalid(
            "the lock's name is empty; it must have at least one character",
        ));
    }
    let mut key = String::with_capacity(name.len());
    for character in name.chars() {
        match character {
            ' ' => key.push_str("%20"),
            '\n' => key.push_str("%0A"),
            '\r' => key.push_str("%0D"),
            '%' => key.push_str("%25"),
            '#' => key.push_str("%23"),
            other => key.push(other),
        }
    }
    Ok(if key.len() > NAME_SIZE_BYTES_MAX { shortened(&key) } else { key })
}

fn shortened(escaped: &str) -> String {
    let end = (0..=START_SIZE_BYTES_MAX).rfind(|end| escaped.is_char_boundary(*end));
    let mut key = format!("{}#", &escaped[..end.unwrap_or_default()]);
    for byte in digest(&SHA256, escaped.as_bytes()).as_ref() {
        write!(key, "{byte:02x}").expect("a string takes any text");
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_the_keys_of_the_vectors() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../vectors/inputs/lock-names.json");
        let text = std::fs::read_to_string(path).expect("the vectors");
        let vectors: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        let cases = vectors["cases"].as_array().expect("a list");
        assert_eq!(vectors["case_count"], cases.len());
        for case in cases {
            let name = ["prefix", "name"].map(|part| case[part].as_str().expect("text")).concat();
            let key = key_for_name(&name);
            let expected = case["key"].as_str().ok_or("InvalidInput");
            assert_eq!(key.as_deref().map_err(Error::name), expected, "{case}");
        }
    }
}
