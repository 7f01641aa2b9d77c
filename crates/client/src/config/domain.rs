//! Fencing domains and cluster fingerprints.

use crate::error::Error;
use std::fmt;
use std::str::FromStr;
use ticketing_wire_codec::limits::FINGERPRINT_SIZE_BYTES;

/// The identity of a cluster: 32 bytes, written as 64 hexadecimal digits. Each node prints it at
/// startup.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Fingerprint([u8; FINGERPRINT_SIZE_BYTES]);

/// The domain of a fencing token. Tokens from different domains must never be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Domain {
    /// The cluster with this identity.
    Cluster(Fingerprint),
    /// A single server.
    Single,
}

impl Fingerprint {
    /// The 32 bytes.
    pub const fn as_bytes(&self) -> &[u8; FINGERPRINT_SIZE_BYTES] {
        &self.0
    }
}

impl From<[u8; FINGERPRINT_SIZE_BYTES]> for Fingerprint {
    fn from(bytes: [u8; FINGERPRINT_SIZE_BYTES]) -> Self {
        Self(bytes)
    }
}

impl FromStr for Fingerprint {
    type Err = Error;

    /// Parses 64 hexadecimal digits of either case, ignoring white space or quotes around them.
    fn from_str(text: &str) -> Result<Self, Error> {
        let invalid = || {
            // Don't quote a URL that was passed here by mistake, because it may contain a token.
            let shown = match text.contains("://") {
                true => "(a URL)".into(),
                false => format!("\"{}\"", ticketing_auth::excerpt(text)),
            };
            Error::invalid(format!(
                "fingerprint {shown}: must be 64 hexadecimal digits, as printed by the server at \
                 startup"
            ))
        };

        let text = ticketing_auth::bare(text);
        if text.len() != 2 * FINGERPRINT_SIZE_BYTES || !text.is_ascii() {
            return Err(invalid());
        }

        let mut bytes = [0; FINGERPRINT_SIZE_BYTES];
        for (byte, digits) in bytes.iter_mut().zip(text.as_bytes().as_chunks::<2>().0) {
            let value = |digit: u8| char::from(digit).to_digit(16).ok_or_else(invalid);
            *byte = (value(digits[0])? << 4 | value(digits[1])?) as u8;
        }
        Ok(Self(bytes))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Fingerprint({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_read_and_printed_as_hex() {
        let text = "00ff4d4698ae53ed0123456789abcdef00ff4d4698ae53ed0123456789abcdef";
        let fingerprint: Fingerprint = text.parse().expect("64 digits");
        assert_eq!(fingerprint.as_bytes()[..3], [0x00, 0xff, 0x4d]);
        assert_eq!(fingerprint.to_string(), text);
        assert_eq!(text.to_uppercase().parse(), Ok(fingerprint));
        assert_eq!(format!(" {text}\r\n").parse(), Ok(fingerprint));
        for text in ["", &text[1..], &format!("{text}0"), &text.replace('4', "g")] {
            assert!(text.parse::<Fingerprint>().is_err(), "{text}");
        }
        assert!("é".repeat(32).parse::<Fingerprint>().is_err());
    }
}
