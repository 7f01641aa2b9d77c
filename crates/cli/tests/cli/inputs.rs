//! Values and files as people type and save them.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, stderr, ticketing};
use serde_json::Value;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::process::Command;
use ticketing_test_models::servers::Authority;

const TOKEN: &str = "s3cr3t-0123456789";

fn lock(address: impl ToString, flags: &[&str]) -> Command {
    ticketing(address, &[&["lock", "k"], flags, &["--", "true"]].concat())
}

fn unhex(text: &Value) -> Vec<u8> {
    base16ct::lower::decode_vec(text.as_str().expect("a text")).expect("hex digits")
}

fn items(list: &Value) -> &[Value] {
    list.as_array().expect("a list")
}

#[tokio::test]
async fn every_case_of_the_token_table_connects_in_each_form_or_names_its_cause() {
    let table = include_str!("../../../../vectors/auth/token-files.json");
    let table: Value = serde_json::from_str(table).expect("JSON");
    assert_eq!(table["case_count"], items(&table["cases"]).len());
    let file = tempfile::NamedTempFile::new().expect("a file");
    for case in items(&table["cases"]) {
        let forms: Vec<_> = match items(&case["tokens_hex"]).first() {
            Some(forms) => items(forms).iter().map(|form| Some(&*unhex(form).leak())).collect(),
            None => vec![None],
        };
        for token in forms {
            let servers = Servers::start(Setup { token, ..ONE }).await;
            let mut command = lock(servers.address, &[]);
            if case["source"] == "file" {
                fs::write(&file, unhex(&case["hex"])).expect("written");
                command.env("TICKETING_TOKEN_FILE", file.path());
            } else {
                command.env("TICKETING_TOKEN", OsStr::from_bytes(&unhex(&case["hex"])));
            }
            let output = output(command).await;
            let (note, shown) = (&case["note"], stderr(&output));
            assert_eq!(code(&output), if token.is_some() { 0 } else { 64 }, "{note}: {shown}");
            assert_eq!(shown.lines().count(), items(&case["messages"]).len(), "{note}: {shown}");
            for (line, part) in shown.lines().zip(items(&case["messages"])) {
                let part = part.as_str().expect("a text").replace("VARIABLE", "TICKETING_TOKEN");
                assert!(line.contains(&part) && !line.contains("s3cr3t"), "{note}: {line}");
            }
        }
    }
}

#[tokio::test]
async fn a_path_is_used_as_it_is_and_shown_with_its_invisible_characters() {
    let servers = Servers::start(Setup { token: Some(TOKEN.as_bytes()), ..ONE }).await;
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("odd\r"), TOKEN).expect("written");
    fs::write(directory.path().join("plain"), TOKEN).expect("written");
    for (flag, path, expected, shown) in [
        ("--token-file", "odd\r", 0, r"warning: --token-file: the path odd\r has"),
        ("--token-file", "plain\r", 64, "--token-file: the path has invisible characters"),
        ("--token-file", "plain ", 64, "the path begins or ends with a space"),
        ("--tls-ca", "\u{feff}ca.pem", 64, r"TLS CA file \u{feff}ca.pem: No such file"),
    ] {
        let mut command = lock(servers.address, &[flag, path]);
        command.current_dir(&directory);
        let output = output(command).await;
        assert!(code(&output) == expected && stderr(&output).contains(shown), "{output:?}");
    }
}

#[tokio::test]
async fn endless_files_are_refused() {
    let servers = Servers::start(ONE).await;
    for (flag, shown) in [("--token-file", "is too large"), ("--tls-ca", "larger than 4 MiB")] {
        let output = output(lock(servers.address, &[flag, "/dev/zero"])).await;
        assert!(code(&output) == 64 && stderr(&output).contains(shown), "{output:?}");
    }
}

#[tokio::test]
async fn a_ca_file_from_windows_is_read() {
    let authority = Authority::new("ours");
    let address = authority.server("127.0.0.1", &rustls::version::TLS13).await;
    let text = fs::read_to_string(authority.file()).expect("read").replace('\n', " \r\n");
    let text = format!("\u{feff}{text}");
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [text.into_bytes(), utf16] {
        fs::write(authority.file(), content).expect("written");
        let flags = ["--tls-ca", &authority.file().display().to_string()];
        let output = output(lock(address, &flags)).await;
        assert_eq!((code(&output), stderr(&output)), (0, ""));
    }
}

#[tokio::test]
async fn values_may_have_the_spaces_and_quotes_of_an_env_file() {
    let servers = Servers::start(ONE).await;
    let address = servers.address;
    let mut command = lock(format!(" \"{address}\"\r"), &["--lease", "1m 30s"]);
    command.env("TICKETING_TLS", "OFF\r");
    let single = output(command).await;
    assert_eq!((code(&single), stderr(&single)), (0, ""));

    // Three addresses were read if the server is found to be no cluster.
    let fingerprint = format!(" {}\r", "AB".repeat(32));
    let run = async |list: String| {
        let output = output(lock(list, &["--fingerprint", &fingerprint, "--wait", "3s"])).await;
        assert!(code(&output) == 69 && stderr(&output).contains("a single server"), "{output:?}");
    };
    tokio::join!(
        run(format!("{address}, {address} ,\t{address},")),
        run(format!("'{address}', '{address}', '{address}'"))
    );
}

#[tokio::test]
async fn no_message_has_control_characters() {
    const ODD: &str = "a\u{1b}[2J\u{9b}\u{202e}";
    let servers = Servers::start(Setup { prefix: "k", ..ONE }).await;
    let (spaced, flag) = (format!("{ODD} "), format!("--{ODD}"));
    let lines: [&[&str]; 6] = [
        &["lock", &spaced, "--", "true"],
        &["lock", &flag, "--", "true"],
        &["lock", "k", "--wait", ODD, "--", "true"],
        &["lock", "k", "--", ODD],
        &["ping", "--key", ODD],
        &[ODD],
    ];
    for arguments in lines {
        let output = output(ticketing(servers.address, arguments)).await;
        assert!(stderr(&output).contains(r"a\u{1b}[2J\u{9b}\u{202e}"), "{output:?}");
        assert!(stderr(&output).chars().all(|c| c == '\n' || matches!(c, ' '..='~')), "{output:?}");
    }
}

#[tokio::test]
async fn a_token_that_was_joined_to_a_variable_is_hidden() {
    for (name, value) in [
        ("TICKETING_ADDRESSES", "localhost"),
        ("TICKETING_ADDRESSES", "localhost:1"),
        ("TICKETING_TLS_CA", "ca.pem"),
        ("TICKETING_TOKEN_FILE", "token"),
    ] {
        let mut command = lock("127.0.0.1:1", &[]);
        command.env(name, format!("{value}TICKETING_TOKEN={TOKEN}"));

        let output = output(command).await;
        assert!(code(&output) == 64 && !stderr(&output).contains("s3cr3t"), "{output:?}");
    }
}

#[tokio::test]
async fn a_secret_that_was_given_as_a_path_is_hidden() {
    let servers = Servers::start(ONE).await;
    let pem = "-----BEGIN PRIVATE KEY-----\ns3cr3t\n-----END PRIVATE KEY-----";
    let base64 = "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCnMzY3IzdAotLS0tLUVORCBQUklWQVRFIEtFWS0tLS0t";
    let (long, in_directory) = ("s3cr3t".repeat(1000), "k8Qz/s3cr3t");
    let uuid = "0b5a94e0-7c1f-4d92-b7e6-0a8539f2c41d";
    let keys = [(pem, "s3cr3t"), (base64, "MzY3IzdA")];
    let tokens = [&long, in_directory, "'s3cr3t'"].map(|it| (it, "s3cr3t"));
    let all = [&keys[..], &tokens, &[(uuid, "0b5a94e0")]].concat();

    // The parser takes PEM text for another flag.
    let shown = output(lock(servers.address, &["--tls-ca", pem])).await;
    assert!(code(&shown) == 64 && !stderr(&shown).contains("s3cr3t"), "{shown:?}");

    for (flag, variable, parameter, secrets, says) in [
        ("--token-file", "TICKETING_TOKEN_FILE", "token_file", &all[..], "cannot be read"),
        ("--tls-ca", "TICKETING_TLS_CA", "ca", &keys, "a path is expected"),
    ] {
        for &(secret, part) in secrets {
            let escaped = secret.replace(' ', "%20").replace('\n', "%0A");
            let url = format!("ticketings://{}?{parameter}={escaped}", servers.address);
            let in_url = lock(servers.address, &["--url", &url]);
            let mut in_variable = lock(servers.address, &[]);
            in_variable.env(variable, secret);
            let in_flag = lock(servers.address, &[&format!("{flag}={secret}")]);

            for command in [in_variable, in_url, in_flag] {
                let output = output(command).await;
                let shown = stderr(&output);
                assert_eq!(code(&output), 64, "{shown}");
                assert!(shown.contains(says) && !shown.contains(part), "{shown}");
            }
        }
    }
}
