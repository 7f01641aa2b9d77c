//! The client's side of the handshake.

use std::io::{self, ErrorKind, Read, Write};
use ticketing_auth::{ClientToken, PROOF_SIZE_BYTES, SINGLE_FINGERPRINT};
use ticketing_wire_codec::limits::{FINGERPRINT_SIZE_BYTES, HELLO_SIZE_BYTES};
use ticketing_wire_codec::{Hello, ReplyRules, VERDICT_ACCEPTED, proof_message};

/// What a client has to know about a server or a cluster.
#[derive(Debug)]
pub struct Login {
    /// The token that it proves.
    pub token: ClientToken,
    /// The fingerprint that it expects.
    pub fingerprint: [u8; FINGERPRINT_SIZE_BYTES],
    /// The replies that are valid.
    pub rules: ReplyRules,
}

impl Login {
    /// For a single server. Panics if the token is invalid.
    pub fn single(token: Option<&str>) -> Self {
        let token = token.map_or_else(ClientToken::none, |token| {
            ClientToken::new(token.as_bytes()).expect("a valid token")
        });
        Self { token, fingerprint: SINGLE_FINGERPRINT, rules: ReplyRules::Single }
    }

    /// The same token, for a node of a cluster.
    pub fn in_cluster(self, fingerprint: [u8; FINGERPRINT_SIZE_BYTES], voter_count: u8) -> Self {
        Self { fingerprint, rules: ReplyRules::Cluster { voter_count }, ..self }
    }

    /// Returns the proof that answers a hello.
    pub fn proof(&self, hello: &Hello) -> [u8; PROOF_SIZE_BYTES] {
        self.token.prove(&proof_message(hello, &self.fingerprint))
    }

    /// Answers the server's hello. Returns the hello and the verdict.
    pub fn handshake(&self, mut stream: impl Read + Write) -> io::Result<(Hello, u8)> {
        let hello = read_hello(&mut stream)?;
        stream.write_all(&self.proof(&hello))?;
        let mut verdict = [0];
        stream.read_exact(&mut verdict)?;
        Ok((hello, verdict[0]))
    }

    /// Like [`Self::handshake`], but a refusal is an error.
    pub fn authenticate(&self, stream: impl Read + Write) -> io::Result<Hello> {
        match self.handshake(stream)? {
            (hello, VERDICT_ACCEPTED) => Ok(hello),
            _ => Err(io::Error::new(ErrorKind::PermissionDenied, "the server refuses the proof")),
        }
    }
}

/// Reads the first message of a server. An invalid one is [`ErrorKind::InvalidData`].
pub fn read_hello(mut stream: impl Read) -> io::Result<Hello> {
    let mut hello = [0; HELLO_SIZE_BYTES];
    stream.read_exact(&mut hello)?;
    Hello::decode(&hello).map_err(|fault| io::Error::new(ErrorKind::InvalidData, fault))
}
