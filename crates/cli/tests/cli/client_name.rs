//! The name under which operators see the holder.

use crate::command::{code, end, kill, output, started, stderr, ticketing};
use ticketing_test_models::servers::{Act, Server};

const VARIABLE: &str = "TICKETING_CLIENT_NAME";

#[tokio::test]
async fn the_default_names_the_command_and_a_process_whose_term_frees_the_key() {
    let server = Server::start(|_| Act::Grant(1)).await;
    let arguments = ["lock", "k", "--", "/bin/sh", "-c", "echo; exec sleep 30"];
    let child = started(ticketing(server.address, &arguments)).await;
    let (name, pid) = (server.client_name().expect("a name"), child.id().to_string());
    assert_eq!(name.split('/').skip(1).collect::<Vec<_>>(), [&pid, "sh"]);
    assert!(kill("TERM", &pid));
    assert_eq!(code(&end(child).await), 128 + libc::SIGTERM);
    assert_eq!(server.opcodes(), "AR");
}

#[tokio::test]
async fn the_default_has_no_arguments_and_no_assignments() {
    let home = tempfile::Builder::new().prefix("my jobs=").tempdir().expect("a directory");
    let job = home.path().join("nightly job");
    std::os::unix::fs::symlink("/bin/sh", &job).expect("a link");
    for (words, expected) in [
        (&["dump -pSECRET shop"][..], "dump"),
        (&[" /opt/dump\t-pVERY/SECRET"], "dump"),
        (&["PASSWORD=VERY/SECRET", "dump"], "-"),
        (&["PASSWORD='VERY SECRET' dump"], "-"),
        (&[job.to_str().expect("text")], "nightly job"),
    ] {
        let server = Server::start(|_| Act::Grant(1)).await;
        output(ticketing(server.address, &[&["lock", "k", "--"], words].concat())).await;
        assert_eq!(server.client_name().expect("a name").splitn(3, '/').last(), Some(expected));
    }
}

#[tokio::test]
async fn the_flag_overrides_the_variable() {
    for (flags, variable, expected) in [
        (&[][..], " 'billing' ", Some("billing")),
        (&[], "off", None),
        (&["--client-name", "report"], "", Some("report")),
        (&["--client-name", "off"], "billing", None),
    ] {
        let server = Server::start(|_| Act::Grant(1)).await;
        let mut command = ticketing(server.address, &["lock", "k"]);
        command.args(flags).args(["--", "true"]).env(VARIABLE, variable);
        assert_eq!(code(&output(command).await), 0);
        assert_eq!(server.client_name().as_deref(), expected);
    }
}

#[tokio::test]
async fn an_invalid_name_is_refused_and_not_quoted() {
    let server = Server::start(|_| Act::Grant(1)).await;
    for value in ["", "ticketing://s3cr3t@localhost", &"s3cr3t".repeat(17)] {
        for arguments in [&["lock", "k", "--", "true"][..], &["ping"]] {
            let mut command = ticketing(server.address, arguments);
            command.env(VARIABLE, value);
            let output = output(command).await;
            let message = stderr(&output);
            assert_eq!(code(&output), 64, "{message}");
            assert!(message.contains(VARIABLE) && !message.contains("s3cr3t"), "{message}");
        }
    }
    assert_eq!(server.opcodes(), "");
}
