//! Tokens, cluster identities, and the proofs that clients and nodes authenticate with. The server
//! and the clients also use this crate to read token files and PEM files.
//!
//! The crate does no network I/O and reads no clock. The caller builds the message that a proof is
//! made for, since its layout belongs to the protocol.
//!
//! ```
//! use ticketing_auth::ClientToken;
//!
//! let token = ClientToken::new(b"2f81cd60b5a94e07")?;
//! let proof = token.prove(b"handshake message");
//! assert!(token.accepts(b"handshake message", &proof));
//! assert!(!token.accepts(b"another message", &proof));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
#![forbid(unsafe_code)]

mod cluster_id;
#[cfg(feature = "duration")]
mod duration;
mod encoding;
mod error;
mod identity;
mod limits;
mod lookalike;
mod misplaced_secret;
mod peer;
mod pem;
mod text;
mod token;
mod token_list;
#[cfg(feature = "certificates")]
mod trust;
mod unfilled;
mod url;
mod visible;
#[cfg(feature = "certificates")]
mod x509;

pub use cluster_id::{BOOTSTRAP_WINDOW_SECONDS, ClusterId, ClusterIdFault};
#[cfg(feature = "duration")]
pub use duration::parse_duration;
pub use encoding::{TextFault, check_decoded, check_mark, decode};
pub use error::{TokenError, TokenFault};
pub use identity::{SINGLE_FINGERPRINT, operator_fingerprint};
pub use limits::{
    PEM_FILE_SIZE_BYTES_MAX, TOKEN_COUNT_MAX, TOKEN_FILE_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MAX,
    TOKEN_SIZE_BYTES_MIN,
};
pub use lookalike::Lookalike;
pub use misplaced_secret::is_misplaced_secret;
pub use peer::{PEER_PROOF_SIZE_BYTES, PeerSide, PeerTokens};
pub use pem::{Pem, PemFault};
pub use text::{bare, is_blank, read_bounded, trimmed_lines};
pub use token::{ClientToken, PROOF_SIZE_BYTES};
pub use token_list::{TokenForms, TokenList};
#[cfg(feature = "certificates")]
pub use trust::{Overreach, Trust};
pub use unfilled::{has_placeholder, is_unfilled_token};
pub use url::{is_url, without_url_tokens};
pub use visible::{excerpt, path_warning, stray_word, token_path_warning, visible, visible_path};
#[cfg(feature = "certificates")]
pub use x509::{CertificateFields, Presenter};
