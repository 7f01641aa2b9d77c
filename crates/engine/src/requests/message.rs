//! Classifies well-formed client frames by what they mean. Every extension of the protocol is
//! encoded as a release, so that a server without it answers and keeps the connection open.

use ticketing_lock_core::{Owner, SessionId};
use ticketing_wire_codec::{
    ClientName, ErrorCode, Keys, Operation, QueueHint, Renewal, RequestFrame, RequestKind, Token,
    Withdrawal,
};

/// What a client's frame asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Message<'a> {
    Acquire(Acquire<'a>),
    Release(Release<'a>),
    /// Withdraws the acquire `target`.
    Withdrawal {
        target: Owner,
    },
    /// A liveness probe, which is a withdrawal that targets itself.
    Probe,
    Renewal {
        token: Token,
        key: &'a [u8],
    },
    /// A queue position hint, which lets the next acquire keep its position when it is resent.
    QueueHint(QueueHint),
    /// What the client calls itself.
    Name(&'a str),
    /// A request with an invalid value.
    Invalid(RequestKind, ErrorCode),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Acquire<'a> {
    pub(crate) wait_seconds: u8,
    pub(crate) lease_seconds: u8,
    pub(crate) keys: Keys<'a>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Release<'a> {
    pub(super) token: Token,
    pub(super) keys: Keys<'a>,
}

impl<'a> Message<'a> {
    /// Classifies a frame that `session` has sent. `bytes` must be exactly the bytes of `frame`.
    pub(super) fn classify(frame: RequestFrame<'a>, bytes: &'a [u8], session: SessionId) -> Self {
        match frame.operation {
            Ok(Operation::Acquire { wait_seconds, lease_seconds, keys }) => {
                Self::Acquire(Acquire { wait_seconds, lease_seconds, keys })
            }
            Ok(Operation::Release { token, keys }) => {
                let release = Release { token, keys };
                let itself = Owner { session, request_id: frame.request_id.get() };
                match withdrawal_target(release) {
                    None => Self::Release(release),
                    Some(target) if target == itself => Self::Probe,
                    Some(target) => Self::Withdrawal { target },
                }
            }
            Err(code) => Self::with_invalid_key(bytes).unwrap_or(Self::Invalid(frame.kind, code)),
        }
    }

    /// Recognises the extensions that are marked by a key which no lock can have.
    #[cold]
    fn with_invalid_key(bytes: &'a [u8]) -> Option<Self> {
        Renewal::decode(bytes)
            .map(|Renewal { token, key, .. }| Self::Renewal { token, key })
            .or_else(|| QueueHint::decode(bytes).map(Self::QueueHint))
            .or_else(|| Some(Self::Name(ClientName::decode(bytes)?.name)))
    }
}

impl Acquire<'_> {
    #[inline]
    pub(crate) fn key_count(self) -> usize {
        match self.keys {
            Keys::One(_) => 1,
            Keys::Set(set) => set.len(),
        }
    }
}

/// If `release` encodes a withdrawal, returns the request that it targets. The session comes from
/// the quoted [`nonce`](super::command::nonce).
fn withdrawal_target(release: Release<'_>) -> Option<Owner> {
    let Keys::One(key) = release.keys else { return None };
    let Withdrawal { request_id, nonce } = Withdrawal::of(release.token, key)?;
    let session = u64::from_be_bytes(*nonce.first_chunk()?);
    Some(Owner { session: SessionId::from_u64(session), request_id: request_id.get() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::command::nonce;
    use crate::requests::tests::{acquire, id, release, renew, token};
    use std::num::NonZeroU64;
    use ticketing_wire_codec::limits::{REQUEST_SIZE_BYTES_MAX, TOKEN_MIN};
    use ticketing_wire_codec::{Step, decode_request};

    const SENDER: SessionId = SessionId::new(1, 5);

    fn classify(bytes: &[u8]) -> Message<'_> {
        let Ok(Step::Complete { value, .. }) = decode_request(bytes) else { panic!("malformed") };
        Message::classify(value, bytes, SENDER)
    }

    #[test]
    fn token_and_nonce_tell_probes_withdrawals_and_releases_apart() {
        let other = SessionId::new(1, 6);
        for (session, number) in [(SENDER, 7), (SENDER, 6), (other, 7), (SENDER, TOKEN_MIN)] {
            let key = Withdrawal::key(&nonce(session, 9));
            let frame = release(7, token(number), str::from_utf8(&key).expect("ASCII"));

            let ordinary = Release { token: token(number), keys: Keys::One(&key) };
            let target = Owner { session, request_id: number };
            let expected = match (session, number) {
                (SENDER, 7) => Message::Probe,
                (_, TOKEN_MIN) => Message::Release(ordinary),
                _ => Message::Withdrawal { target },
            };
            assert_eq!(classify(&frame), expected);
        }
    }

    #[test]
    fn every_other_kind_of_frame_has_its_own_variant() {
        let keys = Keys::One(b"k");
        let expected = Message::Acquire(Acquire { wait_seconds: 2, lease_seconds: 3, keys });
        assert_eq!(classify(&acquire(1, 2, 3, "k")), expected);

        let expected = Message::Release(Release { token: token(1), keys });
        assert_eq!(classify(&release(1, token(1), "k")), expected);

        let mut renewal = renew(1, token(2), "k");
        assert_eq!(classify(&renewal), Message::Renewal { token: token(2), key: b"k" });

        *renewal.last_mut().expect("a key") = b' ';
        let expected = Message::Invalid(RequestKind::ReleaseSet, ErrorCode::BadKey);
        assert_eq!(classify(&renewal), expected);

        let hint = QueueHint {
            request_id: id(1),
            first_microseconds: NonZeroU64::MIN,
            now_microseconds: 2,
        };
        assert_eq!(classify(&hint.encode()), Message::QueueHint(hint));

        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let name = ClientName { request_id: id(1), name: "n" }.encode(&mut buffer).expect("valid");
        assert_eq!(classify(name), Message::Name("n"));
    }
}
