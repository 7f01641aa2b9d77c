//! Detects Ticketing URLs that were given in the wrong setting, and redacts their tokens.

use crate::text::{bare, is_blank};
use crate::visible::QUOTES;

const SCHEMES: [&str; 2] = ["ticketing://", "ticketings://"];
/// Stands for the token in the example URLs of messages. It is too short to be a real token.
const PLACEHOLDER: &str = "TOKEN";

/// Whether `value` begins with `ticketing://` or `ticketings://`, ignoring case, quotes and blanks.
pub fn is_url(value: impl AsRef<std::ffi::OsStr>) -> bool {
    let value = value.as_ref().to_string_lossy().to_ascii_lowercase();
    // The first item of a quoted list has only the opening quote, which `bare` doesn't remove.
    let is_before_scheme =
        |one| is_blank(one) || QUOTES.iter().any(|(open, _)| open.starts_with(one));
    let value = bare(&value).trim_start_matches(is_before_scheme);
    SCHEMES.iter().any(|scheme| value.starts_with(scheme))
}

/// Returns `message` with the token of each Ticketing URL replaced by `...`.
pub fn without_url_tokens(message: &str) -> String {
    let hide = |word: &str| {
        let lower = word.to_ascii_lowercase();
        let ends = SCHEMES.iter().filter_map(|scheme| Some(lower.find(scheme)? + scheme.len()));
        match ends.min().zip(word.rfind('@')) {
            Some((start, end)) if start < end && word[start..end] != *PLACEHOLDER => {
                format!("{}...{}", &word[..start], &word[end..])
            }
            _ => word.to_owned(),
        }
    };
    message.split_inclusive([' ', '\n']).map(hide).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_begins_with_a_scheme_is_a_url() {
        for value in
            ["ticketing://a", " 'TICKETINGS://t@a'\r", "\"ticketing://a", "\u{201c} ticketing://a"]
        {
            assert!(is_url(value), "{value}");
        }
        for value in ["", "ticketing", "ticketing:5225", "./ticketing://a", "file://token"] {
            assert!(!is_url(value), "{value}");
        }
    }

    #[test]
    fn only_tokens_are_hidden() {
        let message = "é=Ticketings://t@é@a:1: no file\n'ticketing://u@b'";
        let hidden = "é=Ticketings://...@a:1: no file\n'ticketing://...@b'";
        assert_eq!(without_url_tokens(message), hidden);
        let plain = "begin with ticketing://, me@ticketing://a has an @: ticketing://TOKEN@HOST";
        assert_eq!(without_url_tokens(plain), plain);
    }
}
