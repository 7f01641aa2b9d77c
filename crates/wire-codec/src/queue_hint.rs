//! The queue position hint that a client sends before it retries an acquire. It is encoded as a
//! release (`R`) whose key begins with a space. See "Keep a place in line" in the client protocol.

use crate::head::Head;
use crate::id::RequestId;
use crate::kind::RequestKind;
use crate::limits::HEAD_SIZE_BYTES;
use crate::reader::Reader;
use core::num::NonZeroU64;

/// The first byte of a queue position hint's key. Keys can't contain spaces, so every server
/// answers the hint with `BadKey`.
const MARK: u8 = b' ';

/// A queue position hint. It says when the acquire with the next request id was first sent, so that
/// a retry keeps its place in the queue. Both times are microseconds on one monotonic clock of the
/// client, with any origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueHint {
    /// The request id of the hint itself. The acquire that it applies to has the next id.
    pub request_id: RequestId,
    /// When the acquire was first sent.
    pub first_microseconds: NonZeroU64,
    /// When this hint was sent.
    pub now_microseconds: u64,
}

impl QueueHint {
    /// Size of the frame, including its header.
    pub const SIZE_BYTES: usize = 28;

    /// Decodes a complete request frame as a queue position hint. `None` for any other request.
    pub fn decode(frame: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(frame.strip_prefix(&head())?);
        let request_id = RequestId::new(reader.u64()?)?;
        let first_microseconds = NonZeroU64::new(reader.u64()?)?;
        let mark = reader.u8()?;
        let now_microseconds = reader.u64()?;
        let hint = Self { request_id, first_microseconds, now_microseconds };
        (mark == MARK && reader.rest().is_empty()).then_some(hint)
    }

    /// Encodes the hint as a request frame.
    pub fn encode(self) -> [u8; Self::SIZE_BYTES] {
        let parts: [&[u8]; 5] = [
            &head(),
            &self.request_id.get().to_be_bytes(),
            &self.first_microseconds.get().to_be_bytes(),
            &[MARK],
            &self.now_microseconds.to_be_bytes(),
        ];
        let mut frame = [0; Self::SIZE_BYTES];
        frame.iter_mut().zip(parts.into_iter().flatten()).for_each(|(to, byte)| *to = *byte);
        frame
    }
}

fn head() -> [u8; HEAD_SIZE_BYTES] {
    let body_size = QueueHint::SIZE_BYTES - HEAD_SIZE_BYTES;
    Head { opcode: RequestKind::Release.opcode(), body_size }.encode()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: &[u8] = b"R\0\x19\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02 \0\0\0\0\0\0\0\x03";

    #[test]
    fn no_other_frame_is_a_hint() {
        assert!(QueueHint::decode(FRAME).is_some());
        // The opcode, the length, the request id, the first time and the mark.
        for (place, wrong) in [(0, b'A'), (0, b'G'), (2, 0x18), (10, 0), (18, 0), (19, b'\n')] {
            let mut frame = FRAME.to_vec();
            frame[place] = wrong;
            assert_eq!(QueueHint::decode(&frame), None, "{wrong} at {place}");
        }
        assert!((0..FRAME.len()).all(|size| QueueHint::decode(&FRAME[..size]).is_none()));
        assert_eq!(QueueHint::decode(&[FRAME, b"0"].concat()), None);
    }
}
