//! Requests, replies and the driver's outcomes in decoded form.

use crate::failure::hex;
use crate::mock::frame::{self, ID_END, Request};
use std::fmt;
use std::time::Duration;

pub(super) type Nonce = [u8; 16];

/// What a request asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ask {
    Acquire {
        wait: u8,
        lease: u8,
        key: Vec<u8>,
    },
    Release {
        token: u64,
        key: Vec<u8>,
    },
    Withdrawal {
        target: u64,
        nonce: Nonce,
    },
    Probe,
    /// A request that the mock server answers with `E` 1.
    Other(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    Granted(u64),
    /// An opcode whose body is only the request id.
    Bare(char),
    Moved(u8),
    Refused(u8),
}

/// How a command of the driver has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Opened,
    Granted { token: u64, remaining: Duration },
    Released,
    NotHeld,
    Unsupported,
    Error,
}

impl Ask {
    /// Returns `None` for a malformed frame. `own` is the nonce of the request's connection.
    pub(super) fn decode(request: &Request, own: &Nonce) -> Option<Self> {
        let body = request.bytes.get(ID_END..).filter(|_| request.id() != 0)?;

        Some(match (request.op(), request.withdraws(), body) {
            _ if request.is_probe(own) => Self::Probe,
            _ if request.as_hint().is_some() => Self::Other("note"),
            _ if request.as_client_name().is_some() => Self::Other("name"),
            (_, Some((target, nonce)), _) => Self::Withdrawal { target, nonce },
            ('A', _, [wait, lease, key @ ..]) => {
                Self::Acquire { wait: *wait, lease: *lease, key: key.to_vec() }
            }
            ('R', ..) => {
                let (token, key) = body.split_first_chunk()?;
                Self::Release { token: u64::from_be_bytes(*token), key: key.to_vec() }
            }
            ('S' | 'G', ..) => Self::Other("set or renewal"),
            _ => return None,
        })
    }

    /// Returns the key, if this is an acquire.
    pub(super) fn wanted_key(&self) -> Option<&[u8]> {
        match self {
            Self::Acquire { key, .. } => Some(key),
            _ => None,
        }
    }
}

impl Reply {
    pub(super) fn encode(self, id: u64) -> Vec<u8> {
        match self {
            Self::Granted(token) => frame::granted('A', id, token),
            Self::Bare(op) => frame::answer(op, id),
            Self::Moved(slot) => frame::answer_byte('M', id, slot),
            Self::Refused(code) => frame::answer_byte('E', id, code),
        }
    }

    /// Whether a real server keeps such replies in the order in which it decided them.
    pub(super) const fn is_ordered(self) -> bool {
        matches!(self, Self::Granted(_) | Self::Bare('R' | 'N' | 'T'))
    }
}

impl Outcome {
    /// Returns `None` if a driver may not answer the verb with this text.
    pub(super) fn parse(verb: &str, text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();

        Some(match (verb, &words[..]) {
            ("open", ["ok"]) => Self::Opened,
            ("open", ["error", "BadCommand", ..]) => Self::Unsupported,
            ("acquire", ["granted", token, remaining]) => {
                let token = token.strip_prefix("token=")?.parse().ok()?;
                let ms: i64 = remaining.strip_prefix("remaining_ms=")?.parse().ok()?;
                let remaining = Duration::from_millis(ms.try_into().unwrap_or(0));
                Self::Granted { token, remaining }
            }
            ("release", ["released"]) => Self::Released,
            ("release", ["not-held"]) => Self::NotHeld,
            (_, ["error", ..]) => Self::Error,
            _ => return None,
        })
    }
}

impl fmt::Display for Ask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire { wait, lease, key } => {
                write!(f, "acquire wait={wait} lease={lease} key={}", quoted(key))
            }
            Self::Release { token, key } => write!(f, "release token={token} key={}", quoted(key)),
            Self::Withdrawal { target, nonce } => {
                write!(f, "withdrawal of id={target} nonce={}", hex(nonce))
            }
            Self::Probe => f.write_str("probe"),
            Self::Other(name) => f.write_str(name),
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Granted(token) => write!(f, "A token={token}"),
            Self::Bare(op) => write!(f, "{op}"),
            Self::Moved(slot) => write!(f, "M slot={slot}"),
            Self::Refused(code) => write!(f, "E code={code}"),
        }
    }
}

pub(super) fn quoted(key: &[u8]) -> String {
    format!("\"{}\"", key.escape_ascii())
}
