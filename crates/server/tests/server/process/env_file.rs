//! `--env-file`.

use super::rig::{Ended, Server, command, end};
use crate::support::Client;
use std::fs;
use tempfile::TempDir;

const TOKEN: &str = "s3cr3t-0123456789";

/// Runs the program in a directory with the files `a.env` and `b.env`.
fn run_with(files: [&[u8]; 2], line: &str, variables: &[(&str, &str)]) -> Ended {
    let home = TempDir::new().expect("a directory");
    for (name, content) in ["a.env", "b.env"].into_iter().zip(files) {
        fs::write(home.path().join(name), content).expect("written");
    }
    let mut command = command(&Vec::from_iter(line.split(' ')), variables);
    command.current_dir(&home);
    end(command)
}

#[test]
fn a_server_and_its_commands_read_the_same_file() {
    let home = TempDir::new().expect("a directory");
    let (path, socket) = (home.path().join("node.env"), home.path().join("the admin"));
    let text = format!(
        "\u{feff}# Settings\r\nexport TICKETING_LISTEN=\"127.0.0.1:0\" # any\r\n\r\nOTHER=1\r\n\
         TICKETING_ADMIN_SOCKET='{}'\r\n",
        socket.display()
    );
    fs::write(&path, &text).expect("written");
    let server = Server::start_with(&["--env-file", path.to_str().expect("text")], &[]);
    let token = Client::open(server.address()).take(1, "seat", 60).get();
    let wide: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let release = format!("release seat --env-file b.env --token {token}");
    for line in ["status --env-file a.env", "--env-file=b.env locks", &release] {
        let ended = run_with([text.as_bytes(), &wide], line, &[("TICKETING_URL", "ticketing://a")]);
        assert_eq!((ended.status.code(), &*ended.errors), (Some(0), ""), "{line}");
    }
}

#[test]
fn a_flag_wins_over_a_file_and_a_file_over_earlier_ones_and_the_environment() {
    let files = [&b"TICKETING_ADMIN_SOCKET=of-a"[..], b"TICKETING_ADMIN_SOCKET=of-b"];
    for (line, winner) in [
        ("status --env-file a.env", "of-a"),
        ("--env-file a.env status --env-file b.env", "of-b"),
        ("--admin-socket of-flag status --env-file a.env", "of-flag"),
        ("--env-file a.env status --admin-socket of-flag", "of-flag"),
        ("status --env-file /dev/null", "of-variable"),
    ] {
        let errors = run_with(files, line, &[("TICKETING_ADMIN_SOCKET", "of-variable")]).errors;
        assert!(errors.contains(winner), "{line}: {errors}");
    }
    let files = [&b"TICKETING_LISTEN=127.0.0.1:0\nTICKETING_MAX_KEYS=0"[..], b""];
    let ended = run_with(files, "check --max-keys 1 --env-file a.env", &[]);
    assert!(ended.status.success(), "{}", ended.errors);
}

#[test]
fn a_fault_names_the_file_and_the_line_and_shows_no_token() {
    for (second, words) in [
        (TOKEN.to_owned(), "not NAME=VALUE"),
        (format!("TICKETING_TOKEN=\"{TOKEN}"), "a quote is not closed"),
        (format!("TICKETING_TOKN={TOKEN}"), "TICKETING_TOKN: no such setting"),
        (format!("TICKETING_TOKEN={TOKEN}\nTICKETING_TOKEN_FILE=f"), "Use only one"),
        (format!("TICKETING_STATE_DIR=ticketing://{TOKEN}@a"), "is a URL"),
        ("TICKETING_MAX_KEYS=many".to_owned(), "write a number"),
        ("TICKETING_LONG_HOLDS=maybe".to_owned(), "write true or false"),
    ] {
        let text = format!("TICKETING_LISTEN=127.0.0.1:0\r\n{second}");
        let Ended { status, errors, .. } =
            run_with([text.as_bytes(), b""], "--env-file a.env", &[]);
        assert_eq!(status.code(), Some(78), "{errors}");
        assert!(errors.contains("a.env, line 2") && errors.contains(words), "{errors}");
        assert!(!errors.contains("s3cr3t"), "{errors}");
    }
}

#[test]
fn a_file_that_cannot_be_used_is_refused() {
    for (line, words) in [
        ("status --env-file c.env", "--env-file: c.env: No such file"),
        ("status --env-file /dev/zero", "larger than"),
        ("status --env-file", "a value is required"),
        ("status --env-file ticketing://s3cr3t@a", "is a URL"),
        ("dev --stop-with-input --env-file a.env", "--env-file: `dev` reads no variables"),
    ] {
        let Ended { status, errors, .. } = run_with([b"", b""], line, &[]);
        assert!(status.code() == Some(78) && errors.contains(words), "{line}: {errors}");
    }
}
