//! The URL that gives a client all it needs to reach a server or a cluster.

use base16ct::lower::encode_string as hex;
use std::fmt::{self, Write as _};

/// The parts of a client URL. The `Display` output includes the secret token.
pub(crate) struct Url<'a> {
    pub(crate) token: Option<&'a str>,
    /// The servers' addresses, as `host:port`.
    pub(crate) addresses: Vec<String>,
    pub(crate) fingerprint: Option<[u8; 32]>,
    /// The path of the CA's certificate, or `None` for a URL without TLS.
    pub(crate) ca: Option<&'a str>,
}

impl fmt::Display for Url<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.ca.is_some() { "ticketings://" } else { "ticketing://" })?;
        if let Some(token) = self.token {
            write_escaped(f, token, b"")?;
            f.write_char('@')?;
        }
        f.write_str(&self.addresses.join(","))?;
        if let Some(fingerprint) = &self.fingerprint {
            write!(f, "?fingerprint={}", hex(fingerprint))?;
        }
        if let Some(path) = self.ca {
            f.write_str(if self.fingerprint.is_some() { "&ca=" } else { "?ca=" })?;
            write_escaped(f, path, b"/:")?;
        }
        Ok(())
    }
}

/// Percent-encodes `text`, except for the characters that are unreserved in URLs and the bytes in
/// `kept`.
fn write_escaped(f: &mut fmt::Formatter<'_>, text: &str, kept: &[u8]) -> fmt::Result {
    text.bytes().try_for_each(|byte| {
        match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) || kept.contains(&byte) {
            true => f.write_char(byte.into()),
            false => write!(f, "%{byte:02X}"),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_given_parts_are_written_and_escaped() {
        let addresses = vec!["a:1".to_owned(), "[::1]:2".to_owned()];
        let mut url = Url { token: None, addresses, fingerprint: None, ca: None };
        assert_eq!(url.to_string(), "ticketing://a:1,[::1]:2");
        url.ca = Some(r"C:\my files/é&#%'.pem");
        let path = "C:%5Cmy%20files/%C3%A9%26%23%25%27.pem";
        assert_eq!(url.to_string(), format!("ticketings://a:1,[::1]:2?ca={path}"));
        (url.token, url.fingerprint) = (Some("a/b@c"), Some([0xab; 32]));
        let fingerprint = "ab".repeat(32);
        assert_eq!(
            url.to_string(),
            format!("ticketings://a%2Fb%40c@a:1,[::1]:2?fingerprint={fingerprint}&ca={path}")
        );
    }
}
