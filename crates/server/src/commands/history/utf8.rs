//! Converts a log in UTF-16, as PowerShell's `>` saves it, to UTF-8 while it is being read.

use std::collections::VecDeque;
use std::io::{self, BufRead, Cursor, Read};
use ticketing_auth::Utf16;

/// The size of a code unit of UTF-16, and so of its byte order mark.
const UNIT_SIZE_BYTES: u64 = 2;
/// How much UTF-16 is converted at a time.
const PIECE_SIZE_BYTES: u64 = 4096 * UNIT_SIZE_BYTES;
/// What undecodable UTF-16 becomes. U+FFFD wouldn't do, because a key may contain it.
const INVALID_UTF8: &[u8] = b"\xff";
/// Marks the last line as unreadable, since UTF-8 that was appended leaves no trace of its fields.
const FOREIGN_END: &[u8] = b"\xff\0";

/// Returns the content of `file` as UTF-8. Whatever is undecodable in the file remains so.
pub(super) fn as_utf8<'a>(mut file: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let mut start = Vec::new();
    file.by_ref().take(PIECE_SIZE_BYTES).read_to_end(&mut start)?;

    Ok(match Utf16::split_mark(&start) {
        Some((order, rest)) => {
            let file = Cursor::new(rest.to_vec()).chain(file);
            Box::new(io::BufReader::new(Converter { file, order, converted: VecDeque::new() }))
        }
        None => Box::new(Cursor::new(start).chain(file)),
    })
}

struct Converter<R> {
    file: R,
    order: Utf16,
    converted: VecDeque<u8>,
}

impl<R: BufRead> Converter<R> {
    fn convert_piece(&mut self) -> io::Result<()> {
        let mut piece = Vec::new();
        self.file.by_ref().take(PIECE_SIZE_BYTES).read_to_end(&mut piece)?;
        if self.order.ends_within_character(&piece) {
            self.file.by_ref().take(UNIT_SIZE_BYTES).read_to_end(&mut piece)?;
        }

        for character in self.order.characters(&piece) {
            match character {
                Some(valid) => self.converted.extend(valid.encode_utf8(&mut [0; 4]).as_bytes()),
                None => self.converted.extend(INVALID_UTF8),
            }
        }
        if self.order.has_foreign_end(&piece) && self.file.fill_buf()?.is_empty() {
            self.converted.extend(FOREIGN_END);
        }
        Ok(())
    }
}

impl<R: BufRead> Read for Converter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.converted.is_empty() {
            self.convert_piece()?;
        }
        self.converted.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_character_is_lost_between_reads_or_pieces() {
        for start in ["", "a"] {
            let text = start.to_owned() + &"\u{1f512}".repeat(PIECE_SIZE_BYTES as usize);
            let marked = format!("\u{feff}{text}");
            let bytes: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();

            let file = as_utf8(io::BufReader::with_capacity(1, &*bytes)).expect("a slice");
            assert!(io::read_to_string(file).expect("UTF-8") == text);
        }
    }

    #[test]
    fn an_endless_file_is_converted_as_it_is_read() {
        let endless = io::BufReader::new(b"\xff\xfe".chain(io::repeat(0x4e)));
        let start = as_utf8(endless).expect("no I/O").take(6);
        assert_eq!(io::read_to_string(start).expect("UTF-8"), "\u{4e4e}\u{4e4e}");
    }
}
