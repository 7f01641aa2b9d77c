//! `--url` and `TICKETING_URL`, and where their token goes.
#![cfg(unix)]

mod command;

use command::servers::{ONE, Servers, Setup};
use command::{code, output, stderr, stdout, ticketing};
use serde_json::Value;
use std::io::Write;
use std::process::{Command, Stdio};

const SECRET: &str = "s3cr3t";
const TOKEN: &str = "s3cr3t-0123456789";
const PROGRAM: &str = env!("CARGO_BIN_EXE_ticketing");

fn without_variables(arguments: &[&str]) -> Command {
    let mut command = ticketing("", arguments);
    command.env_remove("TICKETING_ADDRESSES");
    command
}

fn with_url(url: &str, arguments: &[&str]) -> Command {
    let mut command = without_variables(arguments);
    command.env("TICKETING_URL", url);
    command
}

async fn server() -> Servers {
    Servers::start(Setup { token: Some(TOKEN.as_bytes()), ..ONE }).await
}

/// The client's tests have the settings of the other cases, whose hosts do not exist.
#[tokio::test]
async fn every_fault_of_the_table_is_a_usage_error() {
    let table = include_str!("../../../vectors/inputs/urls.json");
    let table: Value = serde_json::from_str(table).expect("JSON");
    let cases = table["cases"].as_array().expect("a list");
    assert_eq!(table["case_count"], cases.len());
    let directory = tempfile::tempdir().expect("a directory");
    for case in cases.iter().filter(|case| case["expect"] == "reject") {
        let mut command = without_variables(&["ping"]);
        command.current_dir(&directory);
        command.args(case["url"].as_str().into_iter().flat_map(|url| ["--url", url]));
        for (name, value) in case["environment"].as_object().into_iter().flatten() {
            command.env(name, value.as_str().expect("a text"));
        }
        let output = output(command).await;
        let shown = stderr(&output);
        assert!(code(&output) == 64 && !shown.contains(SECRET), "{case}: {output:?}");
        // The messages about these variables name the flag, or what the value is.
        let words = shown.to_uppercase().replace("--", "TICKETING_").replace('-', "_");
        let words = words.replace("ADDRESS \"", "TICKETING_ADDRESSES");
        for text in case["says"].as_array().expect("a list") {
            let text = text.as_str().expect("a text");
            assert!(shown.contains(text) || words.contains(text), "{case}: {shown}");
        }
    }
}

#[tokio::test]
async fn a_url_connects_and_flags_count_like_variables() {
    let servers = server().await;
    let address = servers.address.to_string();
    let (public, url) =
        (format!("ticketing://{address}"), format!("ticketing://{TOKEN}@{address}"));
    let mut file = tempfile::NamedTempFile::new().expect("a file");
    writeln!(file, "# for the shop\n{TOKEN}").expect("written");
    let path = file.path().to_str().expect("text");
    let with_file = format!("{public}?token_file={path}");
    let cases: [(&str, &[&str], &str); 8] = [
        (&url, &[], ""),
        ("ticketing://127.0.0.1:1", &["--url", &url], ""),
        (&url, &["--addresses", &address, "--tls", "off"], ""),
        (&public, &["--token-file", path], ""),
        (&with_file, &[], ""),
        (&with_file, &["--token-file", path], ""),
        (&url, &["--addresses", "127.0.0.1:1"], "and --addresses (TICKETING_ADDRESSES) contradict"),
        (&url, &["--token-file", path], "and --token-file (TICKETING_TOKEN_FILE) contradict"),
    ];
    for (url, flags, problem) in cases {
        let output = output(with_url(url, &[&["ping", "--count", "1"], flags].concat())).await;
        assert_eq!(code(&output), if problem.is_empty() { 0 } else { 64 }, "{output:?}");
        assert!(stderr(&output).contains(problem), "{output:?}");
    }
}

#[tokio::test]
async fn a_token_file_beside_a_url_may_be_a_pipe() {
    let servers = server().await;
    let url = format!("ticketing://{}?token_file=/dev/stdin", servers.address);
    let mut command = with_url(&url, &["ping", "--count", "1", "--token-file", "/dev/stdin"]);
    let mut child = command.stdin(Stdio::piped()).spawn().expect("it runs");
    writeln!(child.stdin.take().expect("piped"), "{TOKEN}").expect("written");
    let output = command::end(child).await;
    assert_eq!(code(&output), 0, "{output:?}");
}

#[tokio::test]
async fn the_command_gets_the_url_and_its_token_only_if_asked() {
    let servers = server().await;
    let public = format!("ticketing://{}/", servers.address);
    let url = public.replace("://", &format!("://{TOKEN}@"));
    let mut beside = with_url(&public, &["lock", "a", "--", "env"]);
    beside.env("TICKETING_TOKEN", TOKEN);
    let overridden = format!("ticketing://{TOKEN}@127.0.0.1:1");
    for (command, passed) in [
        (with_url(&url, &["lock", "a", "--", "env"]), &public),
        (with_url(&overridden, &["lock", "a", "--url", &url, "--", "env"]), &public),
        (beside, &public),
        (with_url(&url, &["lock", "a", "--pass-token", "--", "env"]), &url),
    ] {
        let output = output(command).await;
        let shown = stdout(&output);
        assert!(shown.contains(&format!("TICKETING_URL={passed}\n")), "{output:?}");
        assert_eq!(shown.contains(SECRET), passed.contains(SECRET), "{output:?}");
    }
    let inner = ["--", PROGRAM, "lock", "b", "--wait", "0s", "--", "true"];
    let refused = output(with_url(&url, &[&["lock", "a"][..], &inner].concat())).await;
    assert!(code(&refused) == 77 && stderr(&refused).contains("--pass-token"), "{refused:?}");
    let passed = with_url(&url, &[&["lock", "a", "--pass-token"][..], &inner].concat());
    assert_eq!(code(&output(passed).await), 0);
}

#[tokio::test]
async fn neither_help_nor_errors_show_the_token_of_a_url() {
    let url = format!("ticketing://{TOKEN}@127.0.0.1:1");
    let (flag, value) = (format!("--{url}"), format!("--pass-token={url}"));
    let lines: [&[&str]; 9] = [
        &[&url],
        &["ping", &url],
        &["ping", &flag],
        &["ping", "--count", &url],
        &["ping", "--tls", &url],
        &["ping", "--addresses", &url],
        &["ping", "--fingerprint", &url],
        &["lock", "k", &value, "--", "true"],
        &["lock", "k", "--wait", &url, "--", "true"],
    ];
    for arguments in lines {
        let output = output(ticketing("127.0.0.1:1", arguments)).await;
        assert!(code(&output) == 64 && !stderr(&output).contains(SECRET), "{output:?}");
    }
    let mut help = with_url(&url, &["lock", "--help"]);
    help.env("TICKETING_ADDRESSES", &url);
    let help = output(help).await;
    assert!(stdout(&help).contains("TICKETING_URL") && !stdout(&help).contains(SECRET), "{help:?}");
}

#[tokio::test]
async fn commands_of_the_server_point_to_its_program() {
    for name in ["locks", "status", "release"] {
        let output = output(without_variables(&[name, "--json"])).await;
        let remedy = format!("run `ticketing-server {name}`");
        assert!(code(&output) == 64 && stderr(&output).contains(&remedy), "{output:?}");
    }
}
