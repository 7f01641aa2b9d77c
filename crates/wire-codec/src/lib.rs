//! Codec for version 3 of the client protocol.
//!
//! Decoded frames borrow from the input. The codec does not allocate and does no I/O. Decoding
//! never panics: any input yields a frame, [`Step::Incomplete`] or an error. The protocol is
//! specified on the handbook's *Client protocol* page (`docs/src/protocol-client.md`). Comments
//! cite its sections by title, such as "Request frames".
//!
//! ```
//! use ticketing_wire_codec::{Keys, Operation, RequestId, Step, decode_request, encode_acquire};
//!
//! let mut buffer = [0; ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX];
//! let id = RequestId::new(1).expect("not 0");
//! let frame = encode_acquire(&mut buffer, id, 5, 30, b"order-1234").expect("valid values");
//!
//! let Ok(Step::Complete { value, size }) = decode_request(frame) else { panic!("a whole frame") };
//! let keys = Keys::One(b"order-1234");
//! let operation = Operation::Acquire { wait_seconds: 5, lease_seconds: 30, keys };
//! assert_eq!(value.operation, Ok(operation));
//! assert_eq!(size, frame.len());
//! ```
#![no_std]
#![forbid(unsafe_code)]

#[cfg(test)]
extern crate std;

mod client_name;
mod error;
mod handshake;
mod head;
mod id;
mod key;
mod kind;
pub mod limits;
mod queue_hint;
mod reader;
mod renewal;
mod reply;
mod request;
mod withdrawal;

pub use client_name::ClientName;
pub use error::{ErrorCode, HelloFault, ReplyFault, RequestFault};
pub use handshake::{Hello, Mode, NO_SLOT, PROOF_MESSAGE_SIZE, VERDICT_ACCEPTED};
pub use handshake::{VERDICT_REFUSED, proof_message};
pub use id::{RequestId, Slot, Token};
pub use key::{check_key, check_key_set};
pub use kind::RequestKind;
pub use queue_hint::QueueHint;
pub use renewal::Renewal;
pub use reply::{EncodedReply, Reply, ReplyRules, decode_reply};
pub use request::{Keys, Operation, RequestFrame, SetKeys, decode_request};
pub use request::{encode_acquire, encode_acquire_set, encode_release, encode_release_set};
pub use withdrawal::Withdrawal;

/// The result of decoding the start of the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<T> {
    /// A whole frame.
    Complete {
        /// The frame.
        value: T,
        /// Size of the frame including its header. The next frame starts there.
        size: usize,
    },
    /// The input ends within the frame. The body isn't checked until it is complete.
    Incomplete,
}
