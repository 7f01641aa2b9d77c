//! Handles the line endings and stray characters that editors and shells produce.

use crate::visible::{QUOTES, is_invisible};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Reads up to `size_bytes_max + 1` bytes. The extra byte lets the caller detect an oversized file.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_bounded(path: &Path, size_bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(size_bytes_max as u64 + 1).read_to_end(&mut content)?;
    Ok(content)
}

/// Splits `text` into lines and removes the line endings (LF, CRLF or CR).
pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive('\n').flat_map(|line| without_line_end(line).split('\r'))
}

/// Splits `text` into lines, and trims white space and invisible characters from each.
pub fn trimmed_lines(text: &str) -> impl Iterator<Item = &str> {
    lines(text).map(trim)
}

/// Removes one final LF, CRLF or CR.
pub(crate) fn without_line_end(text: &str) -> &str {
    let text = text.strip_suffix('\n').unwrap_or(text);
    text.strip_suffix('\r').unwrap_or(text)
}

/// Whether `character` is a space or invisible, and so goes unnoticed at either end of a value.
pub fn is_blank(character: char) -> bool {
    character == ' ' || is_invisible(character)
}

/// Strips what pasting and env files tend to leave around a value: white space, invisible
/// characters and one pair of quotes. Don't use this for paths, which must stay as given.
pub fn bare(value: &str) -> &str {
    let value = value.trim_matches(is_blank);
    let inner =
        QUOTES.iter().find_map(|(open, close)| value.strip_prefix(open)?.strip_suffix(close));
    inner.map_or(value, |inner| inner.trim_matches(is_blank))
}

/// Trims white space and invisible characters.
pub(crate) fn trim(line: &str) -> &str {
    line.trim_matches(is_blank)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_line_end_ends_one_line() {
        let found: Vec<_> = lines("a\nb\r\n\nc\rd\r").collect();
        assert_eq!(found, ["a", "b", "", "c", "d"]);
    }

    #[test]
    fn a_value_loses_blanks_and_one_pair_of_quotes() {
        for value in ["a b", " a b\r\n", "\u{feff}'a b'", "\" a b\u{a0}\" ", "\u{201c}a b\u{201d}"]
        {
            assert_eq!(bare(value), "a b", "{value:?}");
        }
        assert_eq!(["\"", "\"a'", "''a''"].map(bare), ["\"", "\"a'", "'a'"]);
    }
}
