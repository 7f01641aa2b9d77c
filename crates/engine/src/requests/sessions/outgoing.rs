//! Reply bytes on their way to the socket, and which grants have been delivered.

use ticketing_wire_codec::{Reply, ReplyRules, RequestId, Step, Token, decode_reply};

/// Written frames are removed from the buffer once they reach this size.
const COMPACT_SIZE_BYTES: usize = 64 * 1024;
/// Decoding rules that accept any slot number, since this server encoded the frames itself.
const RULES: ReplyRules = ReplyRules::Cluster { voter_count: 5 };

/// Complete reply frames, and how many of their bytes the socket has taken.
#[derive(Debug, Default)]
pub struct Outgoing {
    /// Always starts at a frame boundary.
    frames: Vec<u8>,
    written: usize,
}

impl Outgoing {
    /// Whether everything is written.
    pub fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    /// The bytes that the socket has not taken yet.
    pub fn unwritten(&self) -> &[u8] {
        &self.frames[self.written..]
    }

    /// Appends complete frames.
    pub fn push(&mut self, frames: &[u8]) {
        self.frames.extend_from_slice(frames);
    }

    /// Records that the socket has accepted `size` more bytes.
    pub fn mark_written(&mut self, size: usize) {
        assert!(size <= self.unwritten().len(), "more bytes written than queued");
        self.written += size;
        if self.written == self.frames.len() {
            // Free the buffer, so that idle connections don't keep it allocated.
            *self = Self::default();
        } else if self.written >= COMPACT_SIZE_BYTES {
            let whole = frames(&self.frames)
                .map(|(end, _)| end)
                .take_while(|end| *end <= self.written)
                .last()
                .unwrap_or(0);
            self.frames.drain(..whole);
            self.written -= whole;
        }
    }

    /// The grants whose replies have not been completely written to the socket.
    pub fn undelivered_grants(&self) -> impl Iterator<Item = (RequestId, Token)> + '_ {
        self.undelivered().filter_map(|(request_id, token)| Some((request_id, token?)))
    }

    /// The requests that may hold a lock, and whose replies the socket has not taken completely.
    pub(crate) fn undelivered(&self) -> impl Iterator<Item = (RequestId, Option<Token>)> + '_ {
        undelivered(&self.frames, self.written)
    }
}

/// Appends a reply.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn append(frames: &mut Vec<u8>, reply: Reply) {
    /// Monomorphised per closure, so that a closure with a fixed `Reply` variant gets an encoder
    /// specialised for that variant.
    #[inline(never)]
    fn append_with(frames: &mut Vec<u8>, make: impl FnOnce() -> Reply) {
        frames.extend_from_slice(make().encode().as_bytes());
    }

    match reply {
        Reply::Granted { request_id, token } => {
            append_with(frames, move || Reply::Granted { request_id, token });
        }
        Reply::Released { request_id } => {
            append_with(frames, move || Reply::Released { request_id })
        }
        _ => append_with(frames, move || reply),
    }
}

/// The requests that may hold a lock, and whose replies are not fully within the first `written`
/// bytes. The token is `None` if the reply is `Indeterminate`.
pub(crate) fn undelivered(
    bytes: &[u8],
    written: usize,
) -> impl Iterator<Item = (RequestId, Option<Token>)> + '_ {
    frames(bytes).filter(move |(end, _)| *end > written).filter_map(|(_, reply)| match reply {
        Reply::Granted { request_id, token } | Reply::GrantedSet { request_id, token } => {
            Some((request_id, Some(token)))
        }
        Reply::Indeterminate { request_id } => Some((request_id, None)),
        _ => None,
    })
}

/// Every frame with the offset of its end.
fn frames(bytes: &[u8]) -> impl Iterator<Item = (usize, Reply)> + '_ {
    let mut at = 0;
    std::iter::from_fn(move || match decode_reply(bytes.get(at..)?, RULES) {
        Ok(Step::Complete { value, size }) => {
            at += size;
            Some((at, value))
        }
        Ok(Step::Incomplete) => {
            assert!(at == bytes.len(), "outgoing bytes are complete frames");
            None
        }
        Err(fault) => panic!("the server cannot decode its own frame: {fault}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(id: u64) -> Vec<u8> {
        let request_id = RequestId::new(id).expect("not zero");
        let token = Token::new(id + 1_000).expect("not zero");
        Reply::Granted { request_id, token }.encode().as_bytes().to_vec()
    }

    fn release(id: u64) -> Vec<u8> {
        let request_id = RequestId::new(id).expect("not zero");
        Reply::Released { request_id }.encode().as_bytes().to_vec()
    }

    fn tokens(outgoing: &Outgoing) -> Vec<u64> {
        outgoing.undelivered_grants().map(|(_, token)| token.get()).collect()
    }

    #[test]
    fn a_grant_counts_as_delivered_with_its_last_byte() {
        let mut outgoing = Outgoing::default();
        outgoing.push(&grant(1));
        outgoing.push(&release(2));
        outgoing.push(&grant(3));
        assert_eq!(tokens(&outgoing), [1_001, 1_003]);
        outgoing.mark_written(18);
        assert_eq!(tokens(&outgoing), [1_001, 1_003]);
        outgoing.mark_written(1);
        assert_eq!(tokens(&outgoing), [1_003]);
        outgoing.mark_written(11 + 18);
        assert_eq!(tokens(&outgoing), [1_003]);
        outgoing.mark_written(1);
        assert!(outgoing.is_empty());
        assert!(tokens(&outgoing).is_empty());
    }

    #[test]
    fn memory_is_bounded_for_a_slow_reader() {
        let mut outgoing = Outgoing::default();
        outgoing.push(&grant(1));
        for id in 2..100_000 {
            outgoing.push(&grant(id));
            outgoing.mark_written(19);
            assert!(outgoing.frames.len() <= COMPACT_SIZE_BYTES + 2 * 19);
        }
        assert_eq!(tokens(&outgoing), [100_999]);
        outgoing.mark_written(7);
        assert_eq!(tokens(&outgoing), [100_999]);
    }
}
