//! Why a client's proof was wrong, as far as the server can tell. Only the log gets this.

use std::fmt;

/// How a TLS handshake record begins.
const TLS_START: [u8; 2] = [22, 3];
/// How the requests of browsers, health checks and scrapers begin.
const HTTP_STARTS: [&[u8]; 3] = [b"GET ", b"HEAD ", b"POST "];

/// The settings that decide what a client can have got wrong.
#[derive(Clone, Copy)]
pub(crate) struct Expected {
    pub(crate) has_tls: bool,
    pub(crate) has_token: bool,
    pub(crate) has_operator_token: bool,
    pub(crate) is_cluster: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Mismatch {
    Http,
    Tls,
    Secret(Expected),
}

impl Mismatch {
    /// Judges the bytes that a peer has sent in place of a valid proof.
    pub(crate) fn of(proof: &[u8], expected: Expected) -> Self {
        if HTTP_STARTS.iter().any(|start| proof.starts_with(start)) {
            Self::Http
        } else if !expected.has_tls && proof.starts_with(&TLS_START) {
            Self::Tls
        } else {
            Self::Secret(expected)
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Secret(Expected { has_token, has_operator_token, is_cluster, .. }) = *self else {
            return f.write_str(match self {
                Self::Http => {
                    "the peer sent HTTP to the client port; health checks and metrics need the \
                     port in TICKETING_HTTP_LISTEN"
                }
                _ => {
                    "the client uses TLS, but this server has no certificate; connect with a \
                     ticketing:// URL, or set TICKETING_TLS_CERT and TICKETING_TLS_KEY"
                }
            });
        };

        f.write_str(match (has_token, is_cluster) {
            (true, true) => "wrong token or fingerprint; check that the client has this cluster's",
            (true, false) => "wrong or missing token; check that the client has this server's",
            (false, true) => {
                "this cluster has no token; check that the client has none, has the right \
                 fingerprint"
            }
            (false, false) => "this server has no token; check that the client has none",
        })?;
        f.write_str(", and is meant to connect here")?;
        if !has_operator_token {
            f.write_str(
                ". Admin commands with --url need TICKETING_OPERATOR_TOKEN_FILE, or an `operator` \
                 line in the rights file",
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SINGLE: Expected =
        Expected { has_tls: false, has_token: true, has_operator_token: true, is_cluster: false };

    #[test]
    fn only_causes_that_the_bytes_and_the_settings_allow_are_named() {
        let says = |proof: &[u8], expected| Mismatch::of(proof, expected).to_string();
        assert!(says(b"GET /metrics HTTP/1.1", SINGLE).contains("TICKETING_HTTP_LISTEN"));
        assert!(says(&[22, 3, 1], SINGLE).contains("ticketing:// URL"));

        let wrong = says(&[22, 3, 1], Expected { has_tls: true, ..SINGLE });
        assert!(["TLS", "fingerprint", "OPERATOR"].iter().all(|word| !wrong.contains(word)));
        assert!(says(&[0], Expected { is_cluster: true, ..SINGLE }).contains("fingerprint"));
        assert!(says(&[0], Expected { has_operator_token: false, ..SINGLE }).contains("OPERATOR"));
    }
}
