//! The frame in which a client sends its name. It is encoded as a release (`R`) whose key begins
//! with a line feed. See "Name the client" in the client protocol.

use crate::error::ErrorCode;
use crate::head::Head;
use crate::id::RequestId;
use crate::kind::RequestKind;
use crate::limits::{CLIENT_NAME_SIZE_BYTES_MAX, HEAD_SIZE_BYTES, REQUEST_SIZE_BYTES_MAX};
use crate::reader::Reader;
use crate::request::Writer;

/// A client name is sent as a release request with this marker: token 1, then a line feed as the
/// key's first byte. Keys can't contain line feeds, so every server answers with `BadKey`.
const MARK: [u8; 9] = [0, 0, 0, 0, 0, 0, 0, 1, b'\n'];

/// Tells the server what operators should see as the name of this connection's client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientName<'a> {
    /// The request id, which the server repeats in its reply.
    pub request_id: RequestId,
    /// The name, from 1 to [`CLIENT_NAME_SIZE_BYTES_MAX`] bytes long. It may contain any character,
    /// so escape it wherever it is shown.
    pub name: &'a str,
}

impl<'a> ClientName<'a> {
    /// Reads one whole request frame as a name. `None` if it is any other request, or if the name
    /// is empty, too long or not UTF-8.
    pub fn decode(frame: &'a [u8]) -> Option<Self> {
        let head = Head::decode(frame)?;
        let body = frame.get(HEAD_SIZE_BYTES..)?;
        if head.opcode != RequestKind::Release.opcode() || head.body_size != body.len() {
            return None;
        }
        let mut reader = Reader::new(body);
        let request_id = RequestId::new(reader.u64()?)?;
        let name = core::str::from_utf8(reader.rest().strip_prefix(&MARK)?).ok()?;
        has_valid_size(name).then_some(Self { request_id, name })
    }

    /// Encodes the name into `buffer` and returns the frame.
    ///
    /// # Errors
    /// Returns [`ErrorCode::BadKey`] if the name is empty or too long.
    pub fn encode(self, buffer: &mut [u8; REQUEST_SIZE_BYTES_MAX]) -> Result<&[u8], ErrorCode> {
        if !has_valid_size(self.name) {
            return Err(ErrorCode::BadKey);
        }
        let mut writer = Writer::new(buffer);
        writer.put(&self.request_id.get().to_be_bytes());
        writer.put(&MARK);
        writer.put(self.name.as_bytes());
        Ok(writer.finish(RequestKind::Release))
    }
}

fn has_valid_size(name: &str) -> bool {
    (1..=CLIENT_NAME_SIZE_BYTES_MAX).contains(&name.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: &[u8] = b"R\0\x12\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x01\na";

    #[test]
    fn no_other_frame_is_a_name() {
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        assert_eq!(ClientName::decode(FRAME).expect("a name").encode(&mut buffer), Ok(FRAME));
        // The opcode, the length, the request id, the token, the mark and the encoding.
        for (place, wrong) in [(0, b'G'), (2, 0x11), (10, 0), (18, 2), (19, b' '), (20, 255)] {
            let mut frame = FRAME.to_vec();
            frame[place] = wrong;
            assert_eq!(ClientName::decode(&frame), None, "{wrong} at {place}");
        }
        assert!((0..FRAME.len()).all(|size| ClientName::decode(&FRAME[..size]).is_none()));
    }
}
