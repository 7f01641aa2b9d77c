//! Server addresses: `host:port`, IPv6 as `[addr]:port`. The port may be left out.

use crate::error::Error;
use crate::limits::PORT_DEFAULT;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use ticketing_auth::{excerpt, visible};

/// A parsed address. The host is kept without brackets.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Address {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        if text.contains("://") || text.contains('@') {
            // Don't quote the text, because it may contain a token.
            return Err(Error::invalid(
                "an address looks like a URL or contains an @; use host:port, or pass the URL to \
                 Broker::from_url, --url or TICKETING_URL",
            ));
        }

        let shown = format!("\"{}\"", excerpt(text));
        let invalid = |why: &str| {
            Error::invalid(format!("address {shown}: {why}; expected host:port or [ipv6]:port"))
        };
        if text.contains(';') {
            return Err(Error::invalid(format!(
                "address {shown} contains a semicolon; pass addresses one at a time, or separate \
                 them with commas in a flag or environment variable"
            )));
        }

        let trimmed = text.trim();
        let (host, port) = if let Some(rest) = trimmed.strip_prefix('[') {
            let (host, rest) =
                rest.split_once(']').ok_or_else(|| invalid("the closing bracket is missing"))?;
            host.parse::<Ipv6Addr>()
                .map_err(|_| invalid("the brackets do not contain an IPv6 address"))?;
            if !rest.is_empty() && !rest.starts_with(':') {
                return Err(invalid("only a port may follow the brackets"));
            }
            (host, rest.strip_prefix(':'))
        } else {
            let (host, port) = trimmed.rsplit_once(':').unzip();
            let host = host.unwrap_or(trimmed);
            if [trimmed, host].iter().any(|part| part.parse::<Ipv6Addr>().is_ok()) {
                return Err(invalid("an IPv6 address needs brackets"));
            }
            // Reject a bare number: the user means a port, but a resolver would read it as an IPv4
            // address.
            let is_port = port.is_none() && host.bytes().all(|byte| byte.is_ascii_digit());
            if host.is_empty() || is_port || host.contains(['[', ']', ':', '/', ',']) {
                return Err(invalid("not a valid host name or IP address"));
            }
            if host.contains(' ') || visible(host) != host {
                return Err(invalid("the host name contains white space or invisible characters"));
            }
            (host, port)
        };

        let Some(port) = port else {
            return Ok(Self { host: host.to_owned(), port: PORT_DEFAULT });
        };
        // Check the digits ourselves, because `parse` accepts a leading `+`.
        let is_number = port.bytes().all(|byte| byte.is_ascii_digit());
        match port.parse() {
            Ok(port) if is_number && port != 0 => Ok(Self { host: host.to_owned(), port }),
            _ => Err(invalid("the port is not a number from 1 to 65535")),
        }
    }

    /// Whether this is a loopback address. Only those may be used without a client token.
    pub(crate) fn is_loopback(&self) -> bool {
        match self.host.parse::<IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => self.host.eq_ignore_ascii_case("localhost"),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed_and_printed() {
        for (text, host, is_loopback) in [
            ("127.0.0.1:5225", "127.0.0.1", true),
            ("127.9.9.9:1", "127.9.9.9", true),
            ("[::1]:65535", "::1", true),
            ("[2001:db8::1]:5225", "2001:db8::1", false),
            ("localhost:5225", "localhost", true),
            ("LocalHost:5225", "LocalHost", true),
            ("localhost.example:5225", "localhost.example", false),
            ("10.0.0.1:5225", "10.0.0.1", false),
        ] {
            let address = Address::parse(text).expect(text);
            assert_eq!(address.host, host);
            assert_eq!(address.is_loopback(), is_loopback, "{text}");
            assert_eq!(address.to_string(), text);
        }
    }

    #[test]
    fn outer_white_space_and_the_port_may_be_left_out() {
        for (text, clean) in [
            (" host:1\r\n", "host:1"),
            ("\thost ", "host:5225"),
            ("10.0.0.1", "10.0.0.1:5225"),
            (" [::1]", "[::1]:5225"),
        ] {
            assert_eq!(Address::parse(text).expect(text).to_string(), clean);
        }
        for text in ["::1", "::1:5225", "2001:db8:0:0:0:0:0:1:5225"] {
            assert!(Address::parse(text).expect_err(text).to_string().contains("needs brackets"));
        }
    }

    #[test]
    fn invalid_addresses_are_refused() {
        for text in [
            "",
            " ",
            "5225",
            "::1",
            "[::1]5225",
            "a,b",
            "\u{feff}host",
            ":5225",
            "host:",
            "host:0",
            "host:65536",
            "host:+1",
            "::1:5225",
            "[::1]:",
            "[::1:5225",
            "[host]:5225",
            "[]:5225",
            "a b:5225",
            "host/path:5225",
        ] {
            let error = Address::parse(text).expect_err(text).to_string();
            assert!(error.contains(&format!("{text:?}")) && error.contains("host:port"), "{error}");
        }
    }
}
