//! Encodes and decodes frames and handshakes. This code follows the protocol page and does not use
//! the project's codec, because the clients under test may share the codec's mistakes.

use crate::failure::{hex, unhex};
use ring::{digest, hmac};
use std::time::Instant;

/// Size of the opcode and the body length.
pub(crate) const HEAD_SIZE_BYTES: usize = 3;
/// End of the request id in every frame that has one.
pub(crate) const ID_END: usize = HEAD_SIZE_BYTES + 8;
pub(crate) const HELLO_SIZE_BYTES: usize = 28;
pub(crate) const PROOF_SIZE_BYTES: usize = 32;
/// The slot byte that means "none".
pub(crate) const NO_SLOT: u8 = 255;
/// A client's name is the first request of its connection.
pub(crate) const NAME_REQUEST_ID: u64 = 1;
pub(crate) const NAME_TOKEN: u64 = 1;
pub(crate) const NAME_SIZE_BYTES_MAX: usize = 96;

/// The server or cluster that clients authenticate with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Identity {
    /// Empty without authentication.
    pub(crate) token: Vec<u8>,
    /// `None` in single mode.
    pub(crate) cluster: Option<Cluster>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Cluster {
    /// Identifies the fencing domain.
    pub(crate) fingerprint: [u8; 32],
    pub(crate) voter_count: u8,
}

/// A request that was received.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// Index in [`crate::mock::server::MockServer::conns`].
    pub(crate) conn: usize,
    /// Slot of its connection; 0 in single mode.
    pub(crate) slot: usize,
    /// The complete frame.
    pub(crate) bytes: Vec<u8>,
    /// When it was read.
    pub(crate) at: Instant,
    /// The queue position hint that came directly before this acquire.
    pub(crate) hint: Option<QueueHint>,
}

/// Tells when a call first sent its acquire. Times are microseconds on the client's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueueHint {
    pub(crate) first: u64,
    pub(crate) now: u64,
}

/// Encodes an answer to the request with this id.
pub(crate) type Answer = fn(u64) -> Vec<u8>;

impl Identity {
    /// Returns the identity of a single server without authentication.
    pub(crate) fn single() -> Self {
        Self { token: Vec::new(), cluster: None }
    }

    /// Returns the identity of a cluster without authentication.
    pub(crate) fn cluster(voter_count: u8) -> Self {
        let fingerprint = std::array::from_fn(|index| 0xc0 ^ index as u8);
        Self { token: Vec::new(), cluster: Some(Cluster { fingerprint, voter_count }) }
    }

    pub(crate) fn with_token(self, token: &[u8]) -> Self {
        Self { token: token.to_vec(), ..self }
    }

    /// Returns the number of connections that a broker opens.
    pub(crate) fn connection_count(&self) -> usize {
        self.cluster.map_or(2, |cluster| usize::from(cluster.voter_count))
    }

    pub(crate) fn hello(&self, slot: usize, nonce: &[u8; 16]) -> [u8; HELLO_SIZE_BYTES] {
        let mut hello = [0; HELLO_SIZE_BYTES];
        hello[..8].copy_from_slice(b"TCKCLI3\0");
        hello[8..10].copy_from_slice(&[0, 3]);
        hello[10] = self.mode_byte();
        hello[11] = self.slot_byte(slot);
        hello[12..].copy_from_slice(nonce);
        hello
    }

    /// Returns the only valid answer to that hello.
    pub(crate) fn proof(&self, slot: usize, nonce: &[u8; 16]) -> Vec<u8> {
        let mut message = b"TCK/CLIENT/AUTH3".to_vec();
        message.extend([0, 3, self.mode_byte()]);
        message.extend(self.fingerprint());
        message.push(self.slot_byte(slot));
        message.extend(nonce);
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.token);
        hmac::sign(&key, &message).as_ref().to_vec()
    }

    fn fingerprint(&self) -> Vec<u8> {
        match &self.cluster {
            Some(cluster) => cluster.fingerprint.to_vec(),
            None => digest::digest(&digest::SHA256, b"ticketing/single/v3").as_ref().to_vec(),
        }
    }

    const fn mode_byte(&self) -> u8 {
        if self.cluster.is_some() { 1 } else { 0 }
    }

    const fn slot_byte(&self, slot: usize) -> u8 {
        if self.cluster.is_some() { slot as u8 } else { NO_SLOT }
    }
}

impl Request {
    pub(crate) fn op(&self) -> char {
        char::from(self.bytes[0])
    }

    /// Returns the request id, or 0 if the frame is too short.
    pub(crate) fn id(&self) -> u64 {
        self.bytes
            .get(HEAD_SIZE_BYTES..ID_END)
            .map_or(0, |bytes| u64::from_be_bytes(std::array::from_fn(|index| bytes[index])))
    }

    /// Returns the wait of an `A` or `S`.
    pub(crate) fn wait(&self) -> u8 {
        self.bytes.get(ID_END).copied().unwrap_or(0)
    }

    /// Returns the key of an `A`.
    pub(crate) fn key(&self) -> &[u8] {
        self.bytes.get(ID_END + 2..).unwrap_or_default()
    }

    /// Returns the token of an `R` or `G`.
    pub(crate) fn token(&self) -> u64 {
        let bytes = self.bytes.get(ID_END..).and_then(|rest| rest.first_chunk());
        bytes.map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }

    /// Returns the id and the nonce of the acquire that this request withdraws.
    pub(crate) fn withdraws(&self) -> Option<(u64, [u8; 16])> {
        let (token, key) = self.bytes.get(ID_END..)?.split_first_chunk()?;
        let (b'R', token) = (self.bytes[0], u64::from_be_bytes(*token)) else {
            return None;
        };
        let nonce = unhex(str::from_utf8(key.strip_prefix(&[0])?).ok()?)?.try_into().ok()?;
        (self.bytes == withdrawal(self.id(), token, &nonce)).then_some((token, nonce))
    }

    /// Returns the content of a queue position hint: an `R` whose key is a space and eight bytes.
    pub(crate) fn as_hint(&self) -> Option<QueueHint> {
        let key = self.bytes.get(ID_END + 8..).filter(|_| self.op() == 'R')?;
        let now = key.strip_prefix(b" ")?.try_into().ok()?;
        Some(QueueHint { first: self.token(), now: u64::from_be_bytes(now) })
    }

    /// Returns the client's name, if this is an `R` whose key begins with a line feed.
    pub(crate) fn as_client_name(&self) -> Option<&[u8]> {
        self.bytes.get(ID_END + 8..).filter(|_| self.op() == 'R')?.strip_prefix(b"\n")
    }

    /// Whether this is a withdrawal that names itself. `nonce` is that of its connection.
    pub(crate) fn is_probe(&self, nonce: &[u8; 16]) -> bool {
        self.withdraws() == Some((self.id(), *nonce))
    }

    /// Returns the frame with id 0. The attempts of one request are equal in this form.
    pub(crate) fn without_id(&self) -> Vec<u8> {
        with_id(&self.bytes, 0)
    }

    pub(crate) fn without_id_and_wait(&self) -> Vec<u8> {
        let mut bytes = self.without_id();
        if let Some(wait) = bytes.get_mut(ID_END) {
            *wait = 0;
        }
        bytes
    }

    pub(crate) fn describe(&self) -> String {
        format!("frame {} on connection {} (slot {})", hex(&self.bytes), self.conn, self.slot)
    }
}

pub(crate) fn frame(op: char, body: &[u8]) -> Vec<u8> {
    let size = u16::try_from(body.len()).unwrap_or(u16::MAX);
    let mut bytes = vec![op as u8];
    bytes.extend(size.to_be_bytes());
    bytes.extend(body);
    bytes
}

/// Encodes a reply that has only a request id: `R`, `G`, `N`, `T`, `B`, `I`.
pub(crate) fn answer(op: char, id: u64) -> Vec<u8> {
    frame(op, &id.to_be_bytes())
}

/// Encodes a grant: `A` or `S`.
pub(crate) fn granted(op: char, id: u64, token: u64) -> Vec<u8> {
    frame(op, &[id.to_be_bytes(), token.to_be_bytes()].concat())
}

/// Encodes a reply with a byte after the id: `M` with a slot, or `E` with a code.
pub(crate) fn answer_byte(op: char, id: u64, byte: u8) -> Vec<u8> {
    let mut body = id.to_be_bytes().to_vec();
    body.push(byte);
    frame(op, &body)
}

/// Encodes `L`.
pub(crate) fn leader(slot: u8) -> Vec<u8> {
    frame('L', &[slot])
}

/// Encodes the reply to a successful request: a grant with `token`, or the confirmation of a
/// release.
pub(crate) fn success_reply(request: &Request, token: u64) -> Vec<u8> {
    match request.op() {
        op @ ('A' | 'S') => granted(op, request.id(), token),
        op => answer(op, request.id()),
    }
}

pub(crate) fn acquire(id: u64, wait: u8, lease: u8, key: &[u8]) -> Vec<u8> {
    frame('A', &[&id.to_be_bytes(), &[wait, lease][..], key].concat())
}

pub(crate) fn release(id: u64, token: u64, key: &[u8]) -> Vec<u8> {
    frame('R', &[&id.to_be_bytes()[..], &token.to_be_bytes(), key].concat())
}

/// Encodes the withdrawal of the request `acquire` on the connection with this nonce.
pub(crate) fn withdrawal(id: u64, acquire: u64, nonce: &[u8; 16]) -> Vec<u8> {
    release(id, acquire, format!("\0{}", hex(nonce)).as_bytes())
}

/// `keys` must be in wire order.
pub(crate) fn acquire_set(id: u64, wait: u8, lease: u8, keys: &[&[u8]]) -> Vec<u8> {
    frame('S', &[&id.to_be_bytes(), &[wait, lease][..], &records(keys)].concat())
}

/// `keys` must be in wire order.
pub(crate) fn release_set(id: u64, token: u64, keys: &[&[u8]]) -> Vec<u8> {
    frame('G', &[&id.to_be_bytes()[..], &token.to_be_bytes(), &records(keys)].concat())
}

fn records(keys: &[&[u8]]) -> Vec<u8> {
    let mut bytes = vec![keys.len() as u8];
    for key in keys {
        bytes.push(key.len() as u8);
        bytes.extend(*key);
    }
    bytes
}

pub(crate) fn with_id(frame: &[u8], id: u64) -> Vec<u8> {
    let mut bytes = frame.to_vec();
    if let Some(place) = bytes.get_mut(HEAD_SIZE_BYTES..ID_END) {
        place.copy_from_slice(&id.to_be_bytes());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    #[test]
    fn frames_match_the_protocol_page() {
        assert_eq!(hex(&acquire(1, 0, 30, b"a")), "41000b0000000000000001001e61");
        assert_eq!(hex(&release(2, 7, b"a")), "5200110000000000000002000000000000000761");
        assert_eq!(
            hex(&acquire_set(3, 9, 1, &[b"a", b"bc"])),
            "53001000000000000000030901020161026263"
        );
        assert_eq!(hex(&leader(255)), "4c0001ff");
        assert_eq!(with_id(&acquire(1, 0, 30, b"a"), 9), acquire(9, 0, 30, b"a"));
    }

    #[test]
    fn withdrawals_match_the_protocol_page() {
        let nonce = std::array::from_fn(|index| 0x9a + index as u8);
        let bytes = withdrawal(4, 3, &nonce);
        assert_eq!(
            bytes,
            b"R\0\x31\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x03\09a9b9c9d9e9fa0a1a2a3a4a5a6a7a8a9"
        );
        let request = |bytes| Request { conn: 0, slot: 0, bytes, at: clock::now(), hint: None };
        assert_eq!(request(bytes.clone()).withdraws(), Some((3, nonce)));
        assert_eq!(request(bytes.to_ascii_uppercase()).withdraws(), None);
        assert_eq!(request(release(4, 3, b"a")).withdraws(), None);
        assert_eq!(request(acquire(4, 0, 30, b"a")).withdraws(), None);
    }
}
