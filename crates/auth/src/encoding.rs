//! Turns the bytes of a file into text. Files are UTF-8.

use crate::text::lines;
use std::borrow::Cow;
use std::char::REPLACEMENT_CHARACTER;

/// Why a file, or a value in it, is not text. The message never quotes the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TextFault {
    /// The file contains a NUL character.
    #[error(
        "found a NUL byte, so the file is binary or has UTF-16 text, as PowerShell's >> appends \
         it; write the whole file again as UTF-8 text"
    )]
    Nul,
    /// A value contains bytes that are not valid UTF-8.
    #[error("not valid UTF-8; use only text, and save the file as UTF-8")]
    Undecodable,
    /// The file begins with the byte order mark of UTF-16.
    #[error(
        "the file is UTF-16; save it as UTF-8, for example in PowerShell with (Get-Content FILE) | \
         Set-Content -Encoding utf8 FILE"
    )]
    Utf16,
}

/// Checks the first bytes of a file. Looking for a NUL isn't enough, because an empty UTF-16 file
/// has none, and its mark would spoil the first line that is appended to it.
///
/// # Errors
/// Fails if the file begins with the byte order mark of UTF-16.
pub fn check_mark(start: &[u8]) -> Result<(), TextFault> {
    match start {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Err(TextFault::Utf16),
        _ => Ok(()),
    }
}

/// Decodes the content of a file. Undecodable bytes become U+FFFD, which is harmless in a comment,
/// so pass every value to [`check_decoded`]. The byte order mark of UTF-8 stays in the text,
/// because `$(cat FILE)` makes it a part of a client's token.
///
/// # Errors
/// Fails if the file is UTF-16 or contains a NUL, and gives the line number, starting at 1.
pub fn decode(content: &[u8]) -> Result<Cow<'_, str>, (usize, TextFault)> {
    check_mark(content).map_err(|fault| (1, fault))?;

    let text = String::from_utf8_lossy(content);
    if let Some(index) = lines(&text).position(|line| line.contains('\0')) {
        return Err((index + 1, TextFault::Nul));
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
    fn utf16_is_refused_in_any_part_of_a_file() {
        assert_eq!(decode(TEXT.as_bytes()), Ok(TEXT.into()));
        for order in ORDERS {
            let (mark, line) = (utf16("\u{feff}", order), utf16("A=1\r\n", order));
            for (parts, expected) in [
                ([&mark[..], &line], (1, TextFault::Utf16)),
                ([&mark, b"A=1\n"], (1, TextFault::Utf16)),
                ([b"", &line], (1, TextFault::Nul)),
                ([TEXT.as_bytes(), &line], (3, TextFault::Nul)),
            ] {
                assert_eq!(decode(&parts.concat()), Err(expected));
            }
        }
    }

    #[test]
    fn undecodable_bytes_only_spoil_their_own_line() {
        let text = decode(b"a\xe4\nb").expect("no NUL");
        let checked: Vec<_> = lines(&text).map(check_decoded).collect();
        assert_eq!(checked, [Err(TextFault::Undecodable), Ok(())]);
    }
}
