//! Mutual authentication of cluster nodes. See "Handshake" in the cluster protocol.

use crate::error::TokenError;
use crate::token_list::{TokenForms, TokenList};
use std::fmt;

/// Size of a proof, which is one BLAKE3 hash.
pub const PEER_PROOF_SIZE_BYTES: usize = 32;
/// Key derivation context, which separates peer keys from any other use of the same token.
const KEY_CONTEXT: &str = "ticketing peer token v1";

/// The side of a connection that makes a proof. The proof covers the side, so an attacker can't
/// reflect a proof back to its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerSide {
    /// The side that accepted the connection.
    Acceptor,
    /// The side that opened the connection.
    Dialer,
}

/// The accepted peer tokens, newest first.
#[derive(Clone)]
pub struct PeerTokens {
    /// The key derived from each token form, in the order that [`Self::form_count`] describes.
    keys: Vec<[u8; 32]>,
}

impl PeerTokens {
    /// Reads one token from a variable or argument, which messages refer to as `name`.
    ///
    /// # Errors
    /// Fails if the token is too short or too long, or has several lines.
    pub fn from_value(name: &str, value: &str) -> Result<Self, TokenError> {
        TokenList::from_value(name, value).map(|list| Self::new(list.tokens()))
    }

    /// Derives the keys of at least one token, newest first.
    pub fn new(tokens: &[TokenForms]) -> Self {
        let forms = || tokens.iter().map(TokenForms::forms);
        let first = forms().flat_map(|forms| forms.take(1));
        let all = first.chain(forms().flat_map(|forms| forms.skip(1)));
        Self { keys: all.map(|form| blake3::derive_key(KEY_CONTEXT, form)).collect() }
    }

    /// Returns how many [forms](TokenForms) (spellings) of the tokens a dialer can try. A token
    /// with stray quotes or blanks can have two: with and without them. Forms are indexed from 0,
    /// starting with the first form of every token, followed by any second forms.
    pub fn form_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns the proof for a handshake: the BLAKE3 hash of `side` and both hello messages, with a
    /// key derived from the token [form](Self::form_count) at index `token`.
    ///
    /// # Panics
    /// Panics if `token` is not less than [`form_count`](Self::form_count).
    pub fn prove(
        &self,
        token: usize,
        side: PeerSide,
        hellos: &[u8],
    ) -> [u8; PEER_PROOF_SIZE_BYTES] {
        *tag(&self.keys[token], side, hellos).as_bytes()
    }

    /// Returns the index of the token [form](Self::form_count) that the proof was made with, if
    /// any. Checks all forms, so that timing doesn't reveal which one matched.
    pub fn verify(
        &self,
        side: PeerSide,
        hellos: &[u8],
        proof: &[u8; PEER_PROOF_SIZE_BYTES],
    ) -> Option<usize> {
        // `blake3::Hash` compares in constant time.
        let proof = blake3::Hash::from_bytes(*proof);
        self.keys.iter().enumerate().rfold(None, |proved, (token, key)| {
            if tag(key, side, hellos) == proof { Some(token) } else { proved }
        })
    }
}

fn tag(key: &[u8; 32], side: PeerSide, hellos: &[u8]) -> blake3::Hash {
    let side = match side {
        PeerSide::Acceptor => b'A',
        PeerSide::Dialer => b'D',
    };
    blake3::Hasher::new_keyed(key).update(&[side]).update(hellos).finalize()
}

impl fmt::Debug for PeerTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerTokens(secret)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens(text: &str) -> PeerTokens {
        PeerTokens::from_value("TICKETING_PEER_TOKEN", text).expect("a valid token")
    }

    #[test]
    fn a_proof_is_valid_for_one_side_and_one_pair_of_hellos() {
        let tokens = tokens("a peer token of enough bytes");
        let proof = tokens.prove(0, PeerSide::Dialer, b"hellos");
        assert_eq!(tokens.verify(PeerSide::Dialer, b"hellos", &proof), Some(0));
        assert_eq!(tokens.verify(PeerSide::Acceptor, b"hellos", &proof), None);
        assert_eq!(tokens.verify(PeerSide::Dialer, b"hellot", &proof), None);
    }

    #[test]
    fn tokens_are_read_from_a_file() {
        let content = b"the newest peer token\nan older peer token\n";
        let proof = tokens("an older peer token").prove(0, PeerSide::Dialer, b"hellos");
        let read = TokenList::from_content("tokens".as_ref(), content).expect("two tokens");
        let read = PeerTokens::new(read.tokens());
        assert_eq!(read.verify(PeerSide::Dialer, b"hellos", &proof), Some(1));
    }

    #[test]
    fn only_accepted_tokens_are_valid() {
        let (ours, theirs) = (tokens("our token, 16 bytes"), tokens("their token, 16 bytes"));
        let proof = theirs.prove(0, PeerSide::Dialer, b"hellos");
        assert_eq!(ours.verify(PeerSide::Dialer, b"hellos", &proof), None);
        let both = PeerTokens { keys: [&ours.keys[..], &theirs.keys].concat() };
        assert_eq!(both.verify(PeerSide::Dialer, b"hellos", &proof), Some(1));
        assert_eq!(both.prove(1, PeerSide::Dialer, b"hellos"), proof);
    }

    #[test]
    fn errors_name_the_variable_and_debug_output_hides_the_token() {
        let error = PeerTokens::from_value("TICKETING_PEER_TOKEN", "short").expect_err("too short");
        assert!(error.to_string().starts_with("TICKETING_PEER_TOKEN: "), "{error}");
        assert_eq!(format!("{:?}", tokens("a token of 16 bytes")), "PeerTokens(secret)");
    }
}
