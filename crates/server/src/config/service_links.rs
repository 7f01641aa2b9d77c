//! The variables that Kubernetes sets in a pod for each Service of its namespace.

use std::net::IpAddr;

const PROTOCOLS: [&str; 3] = ["TCP", "UDP", "SCTP"];

/// Whether this looks like a variable that Kubernetes sets to describe a Service. For ambiguous
/// names the value decides, so a user's `TICKETING_PORT=5225` is still reported as unknown.
pub(super) fn is_service_link(name: &str, value: &str) -> bool {
    let is_port = |text: &str| text.parse::<u16>().is_ok();
    let is_host = value.parse::<IpAddr>().is_ok();
    let scheme = value.split_once("://").map(|(scheme, _)| scheme.to_ascii_uppercase());
    let is_url = scheme.is_some_and(|scheme| PROTOCOLS.contains(&scheme.as_str()));

    let words: Vec<_> = name.split('_').collect();
    match words[..] {
        [.., "PORT", port, protocol] | [.., "PORT", port, protocol, "ADDR" | "PORT" | "PROTO"]
            if is_port(port) && PROTOCOLS.contains(&protocol) =>
        {
            true
        }
        [.., "SERVICE", "HOST"] if is_host => true,
        [.., "PORT"] if is_url => true,
        // Matches `*_SERVICE_PORT`, optionally followed by the port's name.
        _ => words.windows(2).any(|pair| pair == ["SERVICE", "PORT"]) && is_port(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_told_from_mistaken_settings() {
        for service in ["TICKETING", "TICKETING_SERVER", "TICKETING_DB_0", "TICKETING_SERVICE"] {
            for (ending, value) in [
                ("SERVICE_HOST", "10.96.0.7"),
                ("SERVICE_HOST", "fd00::7"),
                ("SERVICE_PORT", "5225"),
                ("SERVICE_PORT_HTTP_METRICS", "9100"),
                ("PORT", "tcp://10.96.0.7:5225"),
                ("PORT_53_UDP", "udp://[fd00::7]:53"),
                ("PORT_5225_TCP_PROTO", "tcp"),
                ("PORT_5225_TCP_PORT", "5225"),
                ("PORT_5225_TCP_ADDR", "10.96.0.7"),
            ] {
                assert!(is_service_link(&format!("{service}_{ending}"), value), "{ending}");
            }
        }
        for (name, value) in [
            ("TICKETING_PORT", "5225"),
            ("TICKETING_HTTP_PORT", "9100"),
            ("TICKETING_HOST", "10.96.0.7"),
            ("TICKETING_SERVICE_NAME", "locks"),
        ] {
            assert!(!is_service_link(name, value), "{name}");
        }
    }
}
