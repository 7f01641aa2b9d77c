//! Counts the entries in a payload before it is decoded.
//!
//! An empty log entry takes two bytes on the wire and about a hundred in memory, so decoding an
//! unchecked frame could take about fifty times the frame's size.

use super::fault::PeerFault;

/// The protobuf field number of the append in a Raft message.
const APPEND: u64 = 5;
/// The protobuf field number of the entries in an append.
const ENTRY: u64 = 4;

/// Counts the entries of an encoded Raft message. If the append field occurs several times,
/// protobuf merges the occurrences, so the entries of all of them are counted.
pub(super) fn entry_count(raft: &[u8]) -> Result<usize, PeerFault> {
    let mut count = 0;
    each_field(raft, APPEND, &mut |append| {
        each_field(append, ENTRY, &mut |_| {
            count += 1;
            Ok(())
        })
    })?;
    Ok(count)
}

/// Calls `visit` for every length-delimited field whose number is `wanted`.
fn each_field(
    mut payload: &[u8],
    wanted: u64,
    visit: &mut dyn FnMut(&[u8]) -> Result<(), PeerFault>,
) -> Result<(), PeerFault> {
    while !payload.is_empty() {
        let tag = varint(&mut payload)?;
        let size = match tag & 7 {
            0 => {
                varint(&mut payload)?;
                continue;
            }
            1 => 8,
            2 => usize::try_from(varint(&mut payload)?).map_err(|_| PeerFault::Payload)?,
            5 => 4,
            // The other wire types are invalid, or protobuf groups, which we have never used.
            _ => return Err(PeerFault::Payload),
        };

        let (value, rest) = payload.split_at_checked(size).ok_or(PeerFault::Payload)?;
        payload = rest;
        if tag == wanted << 3 | 2 {
            visit(value)?;
        }
    }
    Ok(())
}

/// Decodes a protobuf varint: at most ten bytes of seven bits each, lowest bits first.
fn varint(payload: &mut &[u8]) -> Result<u64, PeerFault> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = payload.split_first().ok_or(PeerFault::Payload)?;
        *payload = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(PeerFault::Payload)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::wire::{Append, Body, Entry, Raft};
    use prost::Message;

    fn raft(entry_count: usize) -> Vec<u8> {
        let append = Append { entries: vec![Entry::default(); entry_count], ..Append::default() };
        let body = Some(Body::Append(append));
        Raft { group: 1, from: 300, body, ..Raft::default() }.encode_to_vec()
    }

    #[test]
    fn entries_are_counted_in_every_append() {
        for count in [0, 1, 3] {
            assert_eq!(entry_count(&raft(count)), Ok(count));
        }
        assert_eq!(entry_count(&[raft(2), raft(3)].concat()), Ok(5));
    }

    #[test]
    fn truncated_and_unknown_payloads_are_faults() {
        let whole = raft(2);
        for end in 1..whole.len() {
            let found = entry_count(&whole[..end]);
            assert!(matches!(found, Ok(0) | Err(PeerFault::Payload)), "{end}: {found:?}");
        }
        for foreign in [&[0x0b_u8][..], &[0x08, 0xff], &[0xff; 11], &[0x0a, 0xff, 0xff, 0x7f]] {
            assert_eq!(entry_count(foreign), Err(PeerFault::Payload), "{foreign:?}");
        }
    }
}
