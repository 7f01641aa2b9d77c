//! `--tls system` trusts only the operating system's authorities.

use ticketing_test_models::servers::Authority;

#[tokio::test]
async fn the_systems_authorities_are_trusted() {
    let (authority, other) = (Authority::new("ours"), Authority::new("theirs"));
    let address = authority.server("127.0.0.1", &rustls::version::TLS13).await;
    for (roots, wait, expected) in [(&authority, "60s", 0), (&other, "2s", 69)] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_ticketing"));
        command.args(["lock", "k", "--wait", wait, "--lease", "100s", "--tls", "system"]);
        command.args(["--", "true"]);
        command.env_clear().env("PATH", "/usr/bin:/bin").env("SSL_CERT_FILE", roots.file());
        command.env("TICKETING_ADDRESSES", address.to_string());
        let output = tokio::task::spawn_blocking(move || command.output()).await;
        let output = output.expect("no panic").expect("it runs");
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}
