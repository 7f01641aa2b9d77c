//! Handles the encodings, line endings and stray characters that editors and shells produce.

use crate::visible::{QUOTES, is_invisible};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Reads up to `size_bytes_max + 1` bytes. The extra byte lets the caller detect an oversized file.
pub(crate) fn read_bounded(path: &Path, size_bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    File::open(path)?.take(size_bytes_max as u64 + 1).read_to_end(&mut content)?;
    Ok(content)
}

/// Decodes `content` if it is UTF-16, and drops the byte order mark. If there is no byte order
/// mark, UTF-16 is only recognised when all its characters are ASCII.
pub(crate) fn from_utf16(content: &[u8]) -> Option<String> {
    let is_ascii = |low: usize| {
        let (units, _) = content.as_chunks::<2>();
        units.iter().all(|unit| matches!(unit[low], 1..=127) && unit[1 - low] == 0)
    };
    let (units, is_little_endian) = match content {
        [0xff, 0xfe, units @ ..] => (units, true),
        [0xfe, 0xff, units @ ..] => (units, false),
        [_, _, ..] if is_ascii(0) => (content, true),
        [_, _, ..] if is_ascii(1) => (content, false),
        _ => return None,
    };
    let (units, []) = units.as_chunks() else { return None };
    let unit = if is_little_endian { u16::from_le_bytes } else { u16::from_be_bytes };
    char::decode_utf16(units.iter().copied().map(unit)).collect::<Result<_, _>>().ok()
}

/// Splits `content` into lines and removes the line endings (LF, CRLF or CR).
pub(crate) fn lines(content: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ended = content.split_inclusive(|byte| *byte == b'\n');
    ended.flat_map(|line| without_line_end(line).split(|byte| *byte == b'\r'))
}

/// Splits a UTF-8 or UTF-16 file into lines, and trims white space and invisible characters from
/// each. UTF-16 is converted to UTF-8.
pub fn trimmed_lines(content: &[u8]) -> Vec<Vec<u8>> {
    let decoded = from_utf16(content);
    let content = decoded.as_ref().map_or(content, String::as_bytes);
    lines(content).map(|line| trim(line).to_vec()).collect()
}

/// Removes one final LF, CRLF or CR.
pub(crate) fn without_line_end(text: &[u8]) -> &[u8] {
    let text = text.strip_suffix(b"\n").unwrap_or(text);
    text.strip_suffix(b"\r").unwrap_or(text)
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

/// Trims white space and invisible characters. If the line isn't valid UTF-8, only ASCII white
/// space and a byte order mark are trimmed.
pub(crate) fn trim(line: &[u8]) -> &[u8] {
    match str::from_utf8(line) {
        Ok(text) => text.trim_matches(is_blank).as_bytes(),
        Err(_) => line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line).trim_ascii(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_line_end_ends_one_line() {
        let found: Vec<_> = lines(b"a\nb\r\n\nc\rd\r").collect();
        assert_eq!(found, [&b"a"[..], b"b", b"", b"c", b"d"]);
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
