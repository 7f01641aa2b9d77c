//! `--url` and `TICKETING_URL`, and where their token goes.

use crate::command::servers::{ONE, Servers, Setup};
use crate::command::{code, output, stderr, stdout, ticketing};
use serde_json::Value;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::ffi::OsStrExt;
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
    let table = include_str!("../../../../vectors/inputs/urls.json");
    let table: Value = serde_json::from_str(table).expect("JSON");
    let cases = table["cases"].as_array().expect("a list");
    assert_eq!(table["case_count"], cases.len());
    let directory = tempfile::tempdir().expect("a directory");
    // For the command line, a path may begin with another scheme.
    let is_path = |case: &Value| {
        case["environment"]["TICKETING_TOKEN_FILE"].as_str().is_some_and(|it| it.starts_with("tcp"))
    };
    for case in cases.iter().filter(|case| case["expect"] == "reject" && !is_path(case)) {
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
async fn a_refusal_names_the_colon_only_if_the_token_has_one() {
    let servers = server().await;
    for (before, has_colon) in [(":", true), ("default:", true), ("wrong-", false)] {
        let url = format!("ticketing://{before}{TOKEN}@{}", servers.address);
        let output = output(with_url(&url, &["ping", "--count", "1"])).await;
        let shown = stderr(&output);
        let has_hint = shown.contains("colon") && shown.contains("ticketing://TOKEN@HOST");
        assert_eq!((code(&output), has_hint), (77, has_colon), "{output:?}");
        assert!(!shown.contains(SECRET), "{shown}");
    }
}

#[tokio::test]
async fn a_token_file_beside_a_url_may_be_a_pipe() {
    let servers = server().await;
    let url = format!("ticketing://{}?token_file=/dev/stdin", servers.address);
    let mut command = with_url(&url, &["ping", "--count", "1", "--token-file", "/dev/stdin"]);
    let mut child = command.stdin(Stdio::piped()).spawn().expect("it runs");
    writeln!(child.stdin.take().expect("piped"), "{TOKEN}").expect("written");
    let output = crate::command::end(child).await;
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
    let lines: [&[&str]; 12] = [
        &[&url],
        &["ping", &url],
        &["ping", &flag],
        &["ping", "--count", &url],
        &["ping", "--tls", &url],
        &["ping", "--addresses", &url],
        &["ping", "--fingerprint", &url],
        &["ping", "--token-file", &url],
        &["ping", "--tls-ca", &url],
        &["ping", "--tls", "system", "--tls-server-name", &url],
        &["lock", "k", &value, "--", "true"],
        &["lock", "k", "--wait", &url, "--", "true"],
    ];
    for arguments in lines {
        let output = output(ticketing("127.0.0.1:1", arguments)).await;
        assert!(code(&output) == 64 && !stderr(&output).contains(SECRET), "{output:?}");
        assert!(stderr(&output).contains("--url"), "{output:?}");
        assert!(!stderr(&output).contains("from_url"), "{output:?}");
    }
    let pasted = format!("TICKETING_URL={url}");
    let missing = output(ticketing("127.0.0.1:1", &["ping", "--token-file", &pasted])).await;
    assert!(code(&missing) == 64 && !stderr(&missing).contains(SECRET), "{missing:?}");
    let mut help = with_url(&url, &["lock", "--help"]);
    for name in ["ADDRESSES", "FINGERPRINT", "TOKEN_FILE", "TLS", "TLS_CA", "TLS_SERVER_NAME"] {
        help.env(format!("TICKETING_{name}"), &url);
    }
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

#[tokio::test]
async fn a_path_may_begin_with_another_scheme() {
    let servers = server().await;
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(directory.path().join("tcp:")).expect("made");
    std::fs::write(directory.path().join("tcp:/token"), TOKEN).expect("written");
    let arguments = ["ping", "--count", "1", "--token-file", "tcp://token"];
    let mut command = ticketing(servers.address, &arguments);
    command.current_dir(&directory);
    assert_eq!(code(&output(command).await), 0);
}

/// The first message of a call that is still waiting after it.
async fn message_while_waiting(mut command: Command) -> String {
    let mut child =
        command.args(["lock", "b", "--wait", "50s", "--", "true"]).spawn().expect("it runs");
    let mut errors = BufReader::new(child.stderr.take().expect("piped"));
    let line = tokio::task::spawn_blocking(move || {
        let mut line = String::new();
        errors.read_line(&mut line).map(|_| line)
    });
    let line = line.await.expect("no panic").expect("a line");
    crate::command::signal(&child, "TERM");
    assert_eq!(code(&crate::command::end(child).await), 143, "it was still waiting");
    line
}

#[tokio::test]
async fn a_missing_token_is_reported_while_the_wait_goes_on() {
    let mut inner = with_url(&format!("ticketing://{}", server().await.address), &[]);
    inner.env("TICKETING_FENCING_TOKEN", "1");
    let line = message_while_waiting(inner).await;
    assert!(line.contains("none was given") && line.contains("--pass-token"), "{line}");
}

#[tokio::test]
async fn a_refused_token_is_reported_while_the_wait_goes_on() {
    let url = format!("ticketing://{TOKEN}-old@{}", server().await.address);
    let line = message_while_waiting(with_url(&url, &[])).await;
    assert!(line.starts_with("ticketing: warning: the server refused the token"), "{line}");
    assert!(!line.contains(SECRET), "{line}");
}

#[tokio::test]
async fn a_missing_token_is_not_called_refused() {
    let servers = server().await;
    let output = output(with_url(&format!("ticketing://{}", servers.address), &["ping"])).await;
    let problem = "ticketing: the server needs a token, and none was given; put it in the URL";
    assert!(code(&output) == 77 && stderr(&output).starts_with(problem), "{output:?}");
}

#[tokio::test]
async fn the_token_file_of_a_url_gets_the_warnings_of_the_flag() {
    let servers = server().await;
    let url = format!("ticketing://{}", servers.address);
    for content in [format!("\"{TOKEN}\""), format!("{TOKEN} # prod")] {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, content).expect("written");
        let path = file.path().to_str().expect("text");
        let lock = ["lock", "k", "--wait", "0s", "--token-file", path, "--", "true"];
        let of_flag = output(with_url(&url, &lock));
        let lock = ["lock", "other", "--wait", "0s", "--", "true"];
        let of_url = output(with_url(&format!("{url}?token_file={path}"), &lock));
        let (of_flag, of_url) = tokio::join!(of_flag, of_url);
        assert!(stderr(&of_flag).contains("warning: "), "{of_flag:?}");
        assert_eq!(of_url, of_flag);
    }
}

#[tokio::test]
async fn a_mistyped_flag_is_not_taken_for_a_key() {
    for (typed, meant) in [("--ulr", "'--url'"), ("--tsl", "'--tls'"), ("--leas", "'--lease'")] {
        let output = output(without_variables(&["lock", "k", typed, "x", "--", "true"])).await;
        let shown = stderr(&output);
        assert!(shown.contains(meant) && !shown.contains("hyphen"), "{shown}");
    }
}

#[tokio::test]
async fn beside_addresses_the_url_of_another_program_is_only_passed_on() {
    let servers = Servers::start(ONE).await;
    let address = servers.address.to_string();
    let script = r#"test "$TICKETING_URL" = "$EXPECTED" && test -n "${TICKETING_URL+set}""#;
    for value in [&b"https://me:pw@tickets.example/?a=b"[..], b"tickets.example", b"", b"\xff"] {
        let value = OsStr::from_bytes(value);
        for mut command in [
            without_variables(&["lock", "k", "--addresses", &address, "--", "sh", "-c", script]),
            ticketing(&address, &["lock", "k", "--", "sh", "-c", script]),
            without_variables(&["ping", "--count", "1", "--addresses", &address]),
        ] {
            command.env("TICKETING_URL", value).env("EXPECTED", value);
            let output = output(command).await;
            assert_eq!((code(&output), stderr(&output)), (0, ""), "{value:?}");
        }
    }
    let pasted = format!("TICKETING_URL=ticketing://{TOKEN}@{address}");
    for command in [
        ticketing(&address, &["ping", "--url", "https://tickets.example"]),
        with_url(&pasted, &["lock", "k", "--addresses", &address, "--", "env"]),
    ] {
        assert_eq!(code(&output(command).await), 64);
    }
}

#[tokio::test]
async fn a_message_quotes_little_of_a_long_variable() {
    for name in ["ADDRESSES", "FINGERPRINT", "TLS", "TLS_CA", "TOKEN_FILE"] {
        let mut command = ticketing("127.0.0.1:1", &["ping"]);
        command.env(format!("TICKETING_{name}"), "a:".repeat(10_000));
        let output = output(command).await;
        assert!(code(&output) == 64 && stderr(&output).len() < 500, "{name}: {output:?}");
    }
}

#[tokio::test]
async fn a_token_on_the_command_line_is_not_steered_into_a_path() {
    let of_job = output(without_variables(&["lock", "k", "./job", "--token", "x"])).await;
    assert!(stderr(&of_job).contains("put '--' before the command"), "{of_job:?}");

    let arguments = ["lock", "k", "--token", "s3cr3t", "--", "true"];
    let output = output(without_variables(&arguments)).await;
    let shown = stderr(&output);
    assert!(shown.contains("set TICKETING_TOKEN,"), "{shown}");
    assert!(!shown.contains("similar") && !shown.contains("s3cr3t"), "{shown}");
}

#[tokio::test]
async fn a_usage_error_repeats_no_word_that_could_be_a_token() {
    let second = "the-second-token-of-the-file";
    for arguments in
        [&["ping", "--token-file", "the-first-token-of-the-file", second][..], &[second]]
    {
        let output = output(without_variables(arguments)).await;
        assert!(code(&output) == 64 && !stderr(&output).contains(second), "{output:?}");
    }
}
