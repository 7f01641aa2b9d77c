//! Encodes an append message without the data of its last entry. That data ends the message, so it
//! can be sent afterwards without being copied. prost itself can only encode whole messages.

use super::limits::SHARED_DATA_SIZE_BYTES_MIN;
use super::wire::{Append, Body, Entry, Raft};
use bytes::Bytes;
use prost::{Message, encode_length_delimiter, length_delimiter_len};

/// The tags of `Body::Append`, `Append::entries` and `Entry::data`.
const TAGS: [u8; 3] = [5, 4, 3];
/// The protobuf wire type of a length-delimited field.
const LENGTH_DELIMITED: u8 = 2;

/// An append message split into its nested layers. Each layer has had its last field moved out into
/// the next: `raft` lacks `append`, which lacks `entry`, which lacks `data`.
pub(super) struct SplitAppend {
    raft: Raft,
    append: Append,
    entry: Entry,
    data: Bytes,
}

impl SplitAppend {
    /// Splits `raft` if it ends with the data of a large entry. Otherwise returns it unchanged as
    /// `Err`.
    pub(super) fn of(mut raft: Raft) -> Result<Self, Raft> {
        let Some(Body::Append(append)) = &mut raft.body else { return Err(raft) };
        let is_large = |entry: &mut Entry| {
            entry.data.len() >= SHARED_DATA_SIZE_BYTES_MIN && entry.change.is_none()
        };
        let Some(mut entry) = append.entries.pop_if(is_large) else { return Err(raft) };
        let append = std::mem::take(append);
        let data = std::mem::take(&mut entry.data);
        Ok(Self { raft: Raft { body: None, ..raft }, append, entry, data })
    }

    /// The size of the whole message.
    pub(super) fn size_bytes(&self) -> usize {
        self.raft.encoded_len() + field_size_bytes(self.sizes()[0])
    }

    /// Appends everything except the last entry's data to `out`, and returns that data.
    pub(super) fn encode(self, out: &mut Vec<u8>) -> Bytes {
        let sizes = self.sizes();
        let begin_field = |at: usize, out: &mut Vec<u8>| {
            out.push(TAGS[at] << 3 | LENGTH_DELIMITED);
            encode_length_delimiter(sizes[at], out).expect("a vector grows");
        };
        self.raft.encode_raw(out);
        begin_field(0, out);
        self.append.encode_raw(out);
        begin_field(1, out);
        self.entry.encode_raw(out);
        begin_field(2, out);
        self.data
    }

    /// The sizes of the whole append, the whole entry and the data.
    fn sizes(&self) -> [usize; 3] {
        let entry = self.entry.encoded_len() + field_size_bytes(self.data.len());
        [self.append.encoded_len() + field_size_bytes(entry), entry, self.data.len()]
    }
}

/// The encoded size of a length-delimited field, including its tag and length prefix.
fn field_size_bytes(value_size_bytes: usize) -> usize {
    size_of_val(&TAGS[0]) + length_delimiter_len(value_size_bytes) + value_size_bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_are_those_of_the_whole_message() {
        // Around 2^14, each of the three sizes takes one more byte.
        for size in [SHARED_DATA_SIZE_BYTES_MIN].into_iter().chain(16_340..16_390) {
            let entry =
                |index, size| Entry { index, term: 2, data: vec![7; size].into(), change: None };
            let entries = vec![entry(200, 1), entry(201, size)];
            let append = Append { previous_index: 199, previous_term: 2, commit: 5, entries };
            let raft = Raft { group: 1, from: 2, to: 3, term: 4, body: Some(Body::Append(append)) };
            let (whole, mut head) = (raft.encode_to_vec(), Vec::new());
            let split = SplitAppend::of(raft).expect("large enough");
            assert_eq!(split.size_bytes(), whole.len());
            let data = split.encode(&mut head);
            assert_eq!([&head[..], &data].concat(), whole);
        }
    }
}
