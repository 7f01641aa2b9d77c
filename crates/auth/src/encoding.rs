//! Turns the bytes of a file into text. A file is UTF-8 unless it begins with the byte order mark
//! of UTF-16.

use crate::text::lines;
use std::borrow::Cow;
use std::char::REPLACEMENT_CHARACTER;

/// Why a file, or a value in it, is not text. The message never quotes the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TextFault {
    /// The file begins as UTF-16, but does not end that way.
    #[error(
        "the file begins as UTF-16 but does not end that way, probably because UTF-8 was appended \
         to it; write the whole file again as UTF-8"
    )]
    MixedEncodings,
    /// The file contains a NUL character.
    #[error(
        "found a NUL byte, so the file is binary or has UTF-16 text without a byte order mark, as \
         PowerShell's >> appends it; write the whole file again as UTF-8 text"
    )]
    Nul,
    /// A value contains bytes that are not valid in the file's encoding.
    #[error("not valid UTF-8 or UTF-16; use only text, and save the file as UTF-8")]
    Undecodable,
}

/// The byte order of a UTF-16 file.
#[derive(Clone, Copy, Debug)]
pub struct Utf16(fn([u8; 2]) -> u16);

impl Utf16 {
    /// Returns the byte order that the mark at the `start` of a file announces, and the bytes after
    /// the mark. `None` means that the file is UTF-8.
    pub fn split_mark(start: &[u8]) -> Option<(Self, &[u8])> {
        match start {
            [0xff, 0xfe, rest @ ..] => Some((Self(u16::from_le_bytes), rest)),
            [0xfe, 0xff, rest @ ..] => Some((Self(u16::from_be_bytes), rest)),
            _ => None,
        }
    }

    /// Decodes `bytes`, apart from an odd last one. `None` stands for an unpaired surrogate.
    pub fn characters(self, bytes: &[u8]) -> impl Iterator<Item = Option<char>> {
        let units = bytes.as_chunks().0.iter().copied().map(self.0);
        char::decode_utf16(units).map(Result::ok)
    }

    /// Whether `bytes` end with the first half of a surrogate pair.
    pub fn ends_within_character(self, bytes: &[u8]) -> bool {
        self.last_unit(bytes).is_some_and(|unit| (0xd800..0xdc00).contains(&unit))
    }

    /// Whether the last `bytes` of a file end with half a code unit, or with the one-byte line feed
    /// of UTF-8. Appended UTF-8 would otherwise pass for Chinese characters.
    pub fn has_foreign_end(self, bytes: &[u8]) -> bool {
        !bytes.len().is_multiple_of(2)
            || bytes.ends_with(b"\n") && self.last_unit(bytes) != Some(b'\n'.into())
    }

    fn last_unit(self, bytes: &[u8]) -> Option<u16> {
        bytes.last_chunk().copied().map(self.0)
    }
}

/// Decodes the content of a file. Undecodable bytes become U+FFFD, which is harmless in a comment,
/// so pass every value to [`check_decoded`]. The byte order mark of UTF-8 stays in the text,
/// because `$(cat FILE)` makes it a part of a client's token.
///
/// # Errors
/// Fails if the file contains a NUL or mixes encodings, and gives the line number, starting at 1.
pub fn decode(content: &[u8]) -> Result<Cow<'_, str>, (usize, TextFault)> {
    let utf16 = Utf16::split_mark(content);
    let text = match utf16 {
        Some((order, bytes)) => {
            order.characters(bytes).map(|each| each.unwrap_or(REPLACEMENT_CHARACTER)).collect()
        }
        None => String::from_utf8_lossy(content),
    };

    if let Some(index) = lines(&text).position(|line| line.contains('\0')) {
        return Err((index + 1, TextFault::Nul));
    }
    if utf16.is_some_and(|(order, bytes)| order.has_foreign_end(bytes)) {
        return Err((lines(&text).count().max(1), TextFault::MixedEncodings));
    }
    Ok(text)
}

/// Checks a token, path or setting in the result of [`decode`].
///
/// # Errors
/// Fails if bytes were lost, which would make a binary token easier to guess.
pub fn check_decoded(value: &str) -> Result<(), TextFault> {
    if value.contains(REPLACEMENT_CHARACTER) { Err(TextFault::Undecodable) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "größe\r\n\u{1f512}\n";
    const ORDERS: [fn(u16) -> [u8; 2]; 2] = [u16::to_le_bytes, u16::to_be_bytes];

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn only_a_mark_makes_a_file_utf16() {
        assert_eq!(decode(TEXT.as_bytes()), Ok(TEXT.into()));
        for order in ORDERS {
            assert_eq!(decode(&utf16(&format!("\u{feff}{TEXT}"), order)), Ok(TEXT.into()));
            assert_eq!(decode(&utf16("\u{feff}", order)), Ok("".into()));
            assert_eq!(decode(&utf16("ascii", order)), Err((1, TextFault::Nul)));
        }
    }

    #[test]
    fn text_that_was_appended_in_the_other_encoding_is_refused() {
        for order in ORDERS {
            let appended = [TEXT.as_bytes(), &utf16("A=1\r\n", order)].concat();
            assert_eq!(decode(&appended), Err((3, TextFault::Nul)));

            for line in ["A=1", "A=1\n", "A=1\r\n", "A=12\r\n"] {
                let appended = [utf16(&format!("\u{feff}{TEXT}"), order), line.into()].concat();
                assert_eq!(decode(&appended), Err((3, TextFault::MixedEncodings)), "{line}");
            }
        }
    }

    #[test]
    fn undecodable_bytes_only_spoil_their_own_line() {
        for content in [&b"a\xe4\nb"[..], b"\xff\xfea\0\0\xd8\n\0b\0"] {
            let text = decode(content).expect("no NUL");
            let checked: Vec<_> = lines(&text).map(check_decoded).collect();
            assert_eq!(checked, [Err(TextFault::Undecodable), Ok(())]);
        }
    }
}
