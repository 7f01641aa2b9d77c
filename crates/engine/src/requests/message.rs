//! Classifies well-formed client frames. Renewals, queue position hints and client names are
//! encoded as releases with an invalid key, so that an older server refuses the frame but keeps the
//! connection open.

use ticketing_wire_codec::{
    ClientName, ErrorCode, Note, Operation, RequestFrame, RequestId, RequestKind, Restart, Step,
    decode_request,
};

/// A decoded client frame, including the protocol's extensions.
pub(super) enum Message<'a> {
    /// An acquire, a release or a withdrawal.
    Request(Operation<'a>),
    Renewal(Restart<'a>),
    /// A queue position hint, which lets the next acquire keep its position when it is resent.
    QueueHint(Note),
    /// What the client calls itself.
    Name(&'a str),
    /// A request with an invalid value.
    Invalid(RequestKind, ErrorCode),
}

impl<'a> Message<'a> {
    /// `frame` must be exactly one frame that [`decode_request`] has accepted.
    pub(super) fn read(frame: &'a [u8]) -> (RequestId, Self) {
        let Ok(Step::Complete { value, .. }) = decode_request(frame) else {
            unreachable!("the caller has decoded it");
        };
        let RequestFrame { request_id, kind, operation } = value;
        let other = |code| Self::extension(frame).unwrap_or(Self::Invalid(kind, code));
        (request_id, operation.map_or_else(other, Self::Request))
    }

    #[cold]
    fn extension(frame: &'a [u8]) -> Option<Self> {
        Restart::decode(frame)
            .map(Self::Renewal)
            .or_else(|| Note::decode(frame).map(Self::QueueHint))
            .or_else(|| Some(Self::Name(ClientName::decode(frame)?.name)))
    }
}
