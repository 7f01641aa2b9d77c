//! `--tls system` trusts only the operating system's authorities.

use crate::command::{output, ticketing};
use ticketing_test_models::servers::Authority;

#[tokio::test]
async fn the_systems_authorities_are_trusted() {
    let (authority, other) = (Authority::new("ours"), Authority::new("theirs"));
    let address = authority.server("127.0.0.1", &rustls::version::TLS13).await;
    for (roots, wait, expected) in [(&authority, "60s", 0), (&other, "2s", 69)] {
        let mut command = ticketing(address, &["lock", "k", "--wait", wait, "--lease", "100s"]);
        command.args(["--tls", "system", "--", "true"]).env("SSL_CERT_FILE", roots.file());
        let output = output(command).await;
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}
