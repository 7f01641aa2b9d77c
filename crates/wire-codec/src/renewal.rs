//! The frame that renews a lease. It is encoded as a set release (`G`) whose first key is a single
//! space. See "Renew a lease" in the client protocol.

use crate::error::ErrorCode;
use crate::head::Head;
use crate::id::{RequestId, Token};
use crate::key::check_key;
use crate::kind::RequestKind;
use crate::limits::{HEAD_SIZE_BYTES, REQUEST_SIZE_BYTES_MAX};
use crate::reader::Reader;
use crate::request::Writer;

/// The bytes that mark a set release as a renewal: a key count of 2, then a one-byte key that is a
/// space. Keys can't contain spaces, so a server that doesn't support renewals answers `BadKey`.
const MARKER: [u8; 3] = [2, 1, b' '];

/// A request to renew a grant's lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Renewal<'a> {
    /// The request id, which the server repeats in its reply.
    pub request_id: RequestId,
    /// The grant's token.
    pub token: Token,
    /// The grant's first key.
    pub key: &'a [u8],
}

impl<'a> Renewal<'a> {
    /// Reads one whole request frame as a renewal. `None` if it is any other request, or has an
    /// invalid value.
    pub fn decode(frame: &'a [u8]) -> Option<Self> {
        let head = Head::decode(frame)?;
        let body = frame.get(HEAD_SIZE_BYTES..)?;
        if head.opcode != RequestKind::ReleaseSet.opcode() || head.body_size != body.len() {
            return None;
        }
        let mut reader = Reader::new(body);
        let request_id = RequestId::new(reader.u64()?)?;
        let token = Token::new(reader.u64()?)?;
        let (size, key) = reader.rest().strip_prefix(&MARKER)?.split_first()?;
        let is_valid = usize::from(*size) == key.len() && check_key(key).is_ok();
        is_valid.then_some(Self { request_id, token, key })
    }

    /// Encodes the renewal into `buffer` and returns the frame.
    ///
    /// # Errors
    /// If the key is invalid, returns the code that the server would answer with.
    pub fn encode(self, buffer: &mut [u8; REQUEST_SIZE_BYTES_MAX]) -> Result<&[u8], ErrorCode> {
        check_key(self.key)?;
        let mut writer = Writer::new(buffer);
        writer.put(&self.request_id.get().to_be_bytes());
        writer.put(&self.token.get().to_be_bytes());
        writer.put(&MARKER);
        writer.put(&[self.key.len() as u8]);
        writer.put(self.key);
        Ok(writer.finish(RequestKind::ReleaseSet))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: &[u8] = b"G\0\x15\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02\x02\x01 \x01a";

    #[test]
    fn no_other_frame_is_a_renewal() {
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        assert_eq!(Renewal::decode(FRAME).expect("a renewal").encode(&mut buffer), Ok(FRAME));
        // The opcode, the length, the request id, the token, the count, the marker and the key.
        let changes = [(0, b'S'), (2, 0x14), (10, 0), (18, 0), (19, 3), (20, 2), (21, b'\n')];
        for (place, wrong) in changes.into_iter().chain([(22, 0), (22, 2), (23, b' '), (23, 255)]) {
            let mut frame = FRAME.to_vec();
            frame[place] = wrong;
            assert_eq!(Renewal::decode(&frame), None, "{wrong} at {place}");
        }
        assert!((0..FRAME.len()).all(|size| Renewal::decode(&FRAME[..size]).is_none()));
        assert_eq!(Renewal::decode(&[FRAME, b"0"].concat()), None);
    }
}
