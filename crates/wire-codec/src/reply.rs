//! Reply frames. See "Reply frames" in the client protocol.

use crate::Step;
use crate::error::{ErrorCode, ReplyFault};
use crate::handshake::NO_SLOT;
use crate::head::Head;
use crate::id::{RequestId, Slot, Token};
use crate::kind::RequestKind;
use crate::limits::{HEAD_SIZE_BYTES, REPLY_SIZE_BYTES_MAX};
use crate::reader::Reader;

const ID_SIZE_BYTES: usize = 8;
const ID_TOKEN_SIZE_BYTES: usize = 16;
const ID_BYTE_SIZE_BYTES: usize = 9;
const SLOT_SIZE_BYTES: usize = 1;

/// A reply. All replies but [`Reply::Leader`] answer a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Reply {
    /// `A`: the key was granted.
    Granted { request_id: RequestId, token: Token },
    /// `S`: all keys of the set were granted with one token.
    GrantedSet { request_id: RequestId, token: Token },
    /// `R`: the key was released, or a withdrawal is confirmed.
    Released { request_id: RequestId },
    /// `G`: the set was released, or a renewal is confirmed.
    ReleasedSet { request_id: RequestId },
    /// `N`: the token does not hold the key.
    NotHeld { request_id: RequestId },
    /// `T`: the acquire timed out, or was withdrawn while waiting. It will never be granted.
    TimedOut { request_id: RequestId },
    /// `B`: a capacity limit was reached.
    Busy { request_id: RequestId },
    /// `M`: this node is not the leader. Nothing was changed.
    Moved { request_id: RequestId, leader: Option<Slot> },
    /// `I`: leadership was lost during the request, which may or may not have taken effect.
    Indeterminate { request_id: RequestId },
    /// `E`: the request was refused. It holds nothing and has released nothing.
    Refused { request_id: RequestId, code: ErrorCode },
    /// `L`: announces the current leader, which may be unchanged. Not an answer to a request.
    Leader { leader: Option<Slot> },
}

/// An encoded reply, stored inline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EncodedReply {
    buffer: [u8; REPLY_SIZE_BYTES_MAX],
    size: u8,
}

/// Determines which replies are valid on a connection, depending on the server's mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyRules {
    /// Cluster mode. Slots below the number of voters (1–5) are valid.
    Cluster {
        /// Number of voters.
        voter_count: u8,
    },
    /// A single server, which must not announce a leader (`L`) or send any slot but [`NO_SLOT`].
    Single,
}

impl EncodedReply {
    /// Returns the frame.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.buffer[..usize::from(self.size)]
    }
}

impl Reply {
    /// Returns the id of the answered request, or `None` for [`Reply::Leader`].
    pub const fn request_id(self) -> Option<RequestId> {
        match self {
            Self::Granted { request_id, .. }
            | Self::GrantedSet { request_id, .. }
            | Self::Released { request_id }
            | Self::ReleasedSet { request_id }
            | Self::NotHeld { request_id }
            | Self::TimedOut { request_id }
            | Self::Busy { request_id }
            | Self::Moved { request_id, .. }
            | Self::Indeterminate { request_id }
            | Self::Refused { request_id, .. } => Some(request_id),
            Self::Leader { .. } => None,
        }
    }

    /// Whether a request of this kind can get this reply.
    pub fn answers(self, kind: RequestKind) -> bool {
        match self {
            Self::Granted { .. } => kind == RequestKind::Acquire,
            Self::GrantedSet { .. } => kind == RequestKind::AcquireSet,
            Self::Released { .. } => kind == RequestKind::Release,
            Self::ReleasedSet { .. } => kind == RequestKind::ReleaseSet,
            Self::NotHeld { .. } => !kind.is_acquire(),
            Self::TimedOut { .. } | Self::Busy { .. } => kind.is_acquire(),
            Self::Moved { .. } | Self::Indeterminate { .. } => true,
            Self::Refused { code, .. } => code.answers(kind),
            Self::Leader { .. } => false,
        }
    }

    /// Encodes the reply.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub fn encode(self) -> EncodedReply {
        match self {
            Self::Granted { request_id, token } => id_token(b'A', request_id, token),
            Self::GrantedSet { request_id, token } => id_token(b'S', request_id, token),
            Self::Released { request_id } => id(b'R', request_id),
            Self::ReleasedSet { request_id } => id(b'G', request_id),
            Self::NotHeld { request_id } => id(b'N', request_id),
            Self::TimedOut { request_id } => id(b'T', request_id),
            Self::Busy { request_id } => id(b'B', request_id),
            Self::Moved { request_id, leader } => id_byte(b'M', request_id, slot_byte(leader)),
            Self::Indeterminate { request_id } => id(b'I', request_id),
            Self::Refused { request_id, code } => id_byte(b'E', request_id, code as u8),
            Self::Leader { leader } => {
                let mut reply = empty(b'L', SLOT_SIZE_BYTES);
                reply.buffer[HEAD_SIZE_BYTES] = slot_byte(leader);
                reply
            }
        }
    }
}

#[inline]
fn empty(opcode: u8, body_size: usize) -> EncodedReply {
    let mut buffer = [0; REPLY_SIZE_BYTES_MAX];
    buffer[..HEAD_SIZE_BYTES].copy_from_slice(&Head { opcode, body_size }.encode());
    // The cast can't truncate, because a reply has at most 19 bytes.
    EncodedReply { buffer, size: (HEAD_SIZE_BYTES + body_size) as u8 }
}

#[inline]
fn with_id(opcode: u8, body_size: usize, request_id: RequestId) -> EncodedReply {
    let mut reply = empty(opcode, body_size);
    reply.buffer[HEAD_SIZE_BYTES..HEAD_SIZE_BYTES + ID_SIZE_BYTES]
        .copy_from_slice(&request_id.get().to_be_bytes());
    reply
}

#[inline]
fn id(opcode: u8, request_id: RequestId) -> EncodedReply {
    with_id(opcode, ID_SIZE_BYTES, request_id)
}

#[inline]
fn id_token(opcode: u8, request_id: RequestId, token: Token) -> EncodedReply {
    let mut reply = with_id(opcode, ID_TOKEN_SIZE_BYTES, request_id);
    reply.buffer[HEAD_SIZE_BYTES + ID_SIZE_BYTES..].copy_from_slice(&token.get().to_be_bytes());
    reply
}

#[inline]
fn id_byte(opcode: u8, request_id: RequestId, byte: u8) -> EncodedReply {
    let mut reply = with_id(opcode, ID_BYTE_SIZE_BYTES, request_id);
    reply.buffer[HEAD_SIZE_BYTES + ID_SIZE_BYTES] = byte;
    reply
}

const fn slot_byte(slot: Option<Slot>) -> u8 {
    match slot {
        Some(slot) => slot.get(),
        None => NO_SLOT,
    }
}

const fn body_size(opcode: u8) -> Option<usize> {
    match opcode {
        b'A' | b'S' => Some(ID_TOKEN_SIZE_BYTES),
        b'R' | b'G' | b'N' | b'T' | b'B' | b'I' => Some(ID_SIZE_BYTES),
        b'M' | b'E' => Some(ID_BYTE_SIZE_BYTES),
        b'L' => Some(SLOT_SIZE_BYTES),
        _ => None,
    }
}

/// Decodes the reply frame at the start of `bytes`.
///
/// The caller has to check that the id belongs to a pending request, and with [`Reply::answers`]
/// that the reply matches its kind.
///
/// # Errors
/// Returns a [`ReplyFault`] if the client must close the connection.
pub fn decode_reply(bytes: &[u8], rules: ReplyRules) -> Result<Step<Reply>, ReplyFault> {
    let Some(opcode) = bytes.first() else {
        return Ok(Step::Incomplete);
    };
    let expected_size = body_size(*opcode).ok_or(ReplyFault::UnknownOpcode)?;
    if rules == ReplyRules::Single && *opcode == b'L' {
        return Err(ReplyFault::NotInCluster);
    }

    let Some(head) = Head::decode(bytes) else {
        return Ok(Step::Incomplete);
    };
    if head.body_size != expected_size {
        return Err(ReplyFault::BodyLength);
    }

    let size = HEAD_SIZE_BYTES + head.body_size;
    let Some(body) = bytes.get(HEAD_SIZE_BYTES..size) else {
        return Ok(Step::Incomplete);
    };
    Ok(Step::Complete { value: decode_body(head.opcode, body, rules)?, size })
}

fn decode_body(opcode: u8, body: &[u8], rules: ReplyRules) -> Result<Reply, ReplyFault> {
    let short = ReplyFault::BodyLength;
    let mut reader = Reader::new(body);
    if opcode == b'L' {
        let leader = decode_slot(reader.u8().ok_or(short)?, rules)?;
        return Ok(Reply::Leader { leader });
    }

    let request_id = RequestId::new(reader.u64().ok_or(short)?).ok_or(ReplyFault::RequestIdZero)?;
    Ok(match opcode {
        b'A' | b'S' => {
            let token = Token::new(reader.u64().ok_or(short)?).ok_or(ReplyFault::TokenZero)?;
            if opcode == b'A' {
                Reply::Granted { request_id, token }
            } else {
                Reply::GrantedSet { request_id, token }
            }
        }
        b'R' => Reply::Released { request_id },
        b'G' => Reply::ReleasedSet { request_id },
        b'N' => Reply::NotHeld { request_id },
        b'T' => Reply::TimedOut { request_id },
        b'B' => Reply::Busy { request_id },
        b'I' => Reply::Indeterminate { request_id },
        b'M' => {
            let leader = decode_slot(reader.u8().ok_or(short)?, rules)?;
            Reply::Moved { request_id, leader }
        }
        b'E' => {
            let code = ErrorCode::from_wire(reader.u8().ok_or(short)?);
            Reply::Refused { request_id, code: code.ok_or(ReplyFault::UnknownCode)? }
        }
        _ => return Err(ReplyFault::UnknownOpcode),
    })
}

fn decode_slot(byte: u8, rules: ReplyRules) -> Result<Option<Slot>, ReplyFault> {
    match rules {
        _ if byte == NO_SLOT => Ok(None),
        ReplyRules::Cluster { voter_count } if byte < voter_count => {
            Slot::new(byte).map(Some).ok_or(ReplyFault::Slot)
        }
        ReplyRules::Cluster { .. } | ReplyRules::Single => Err(ReplyFault::Slot),
    }
}
