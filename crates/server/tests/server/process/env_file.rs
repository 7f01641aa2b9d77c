//! `--env-file`.

use super::rig::{Ended, Server, command, end, run};
use crate::support::Client;
use std::fs;
use std::net::Ipv4Addr;
use tempfile::TempDir;
use ticketing_test_servers::free_address;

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
    let release = format!("release seat --env-file b.env --token {token}");
    for line in ["status --env-file a.env", "--env-file=b.env locks", &release] {
        let ended = run_with([text.as_bytes(); 2], line, &[("TICKETING_URL", "ticketing://a")]);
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
        (format!("TICKETING_TOKEN {TOKEN}"), "expected NAME=VALUE"),
        (format!("TICKETING_TOKEN=\"{TOKEN}"), "missing closing quote"),
        (format!("TICKETING_TOKN={TOKEN}"), "TICKETING_TOKN: no such setting"),
        (format!("TICKETING_TOKEN={TOKEN}\nTICKETING_TOKEN_FILE=f"), "Use only one"),
        (format!("TICKETING_STATE_DIR=ticketing://{TOKEN}@a"), "is a URL"),
        ("TICKETING_MAX_KEYS=many".to_owned(), "expected a number"),
        ("TICKETING_SLOT=${SLOT}".to_owned(), "placeholder that was not expanded"),
        ("TICKETING_LONG_HOLDS=maybe".to_owned(), "expected true or false"),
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
        ("dev --stop-with-input --env-file a.env", "--env-file: `dev` does not read"),
    ] {
        let Ended { status, errors, .. } = run_with([b"", b""], line, &[]);
        assert!(status.code() == Some(78) && errors.contains(words), "{line}: {errors}");
    }
}

#[test]
fn a_file_that_other_programs_share_is_read() {
    let text = "spring.profiles.active=dev\nmy-app=1\nINHERITED\nTICKETING_LISTEN\n\
                KEY=\"-----BEGIN KEY-----\nab+/\n-----END KEY-----\"\nTICKETING_STATE_DIR=state\n";
    let home = TempDir::new().expect("a directory");
    let path = home.path().join(".env");
    let state = home.path().join("state");
    let text = text.replace("=state", &format!("='{}'", state.display()));
    fs::write(&path, text + "export TICKETING_DURABLE=true\n").expect("written");
    assert!(run(&["init", "--env-file", path.to_str().expect("text")], &[]).status.success());
    let server = Server::start(&["--env-file", path.to_str().expect("text")]);
    assert!(server.line().contains(" durable=on"), "{}", server.line());
}

/// The log, the errors of `check` and the status of a healthy server with this file.
fn reports(text: &str) -> [String; 3] {
    let home = TempDir::new().expect("a directory");
    let path = |name| home.path().join(name).display().to_string();
    let (file, log, socket) = (path("a.env"), path("log"), path("admin"));
    fs::write(path("token"), "/run/secrets/s3cr3t\n").expect("written");
    fs::write(&file, text.replace("HOME/", &path(""))).expect("written");
    let arguments = ["--env-file", &file, "--admin-socket", &socket, "--on-missing-state=grant"];
    let checked = run(&[&["check", "--listen", "127.0.0.1:0"], &arguments[..]].concat(), &[]);
    assert!(checked.status.success(), "{}", checked.errors);
    let server = Server::start_logging(&arguments, fs::File::create(&log).expect("a log"));
    let status = run(&["status", "--wait-healthy", "--admin-socket", &socket], &[]);
    assert!(status.status.success(), "{}", status.output);
    server.stop();
    [fs::read_to_string(log).expect("a log"), checked.errors, status.output]
}

#[test]
fn on_loopback_text_that_is_no_secret_is_warned_of_in_the_log_the_check_and_the_status() {
    let token = "a.env, line 2: TICKETING_TOKEN: the token looks like a placeholder";
    for (line, words) in [
        ("TICKETING_TOKEN=$(openssl rand -hex 32) s3cr3t", token),
        ("TICKETING_TOKEN=`openssl rand -hex 32`", token),
        ("TICKETING_TOKEN=\"s3cr3t-shop-${SECRET}\"", token),
        ("TICKETING_STATE_DIR=HOME/${NODE}", "a.env, line 2: TICKETING_STATE_DIR: the path "),
        ("TICKETING_TOKEN_FILE=HOME/token", "token: line 1: the token looks like a path"),
        ("TICKETING_TOKEN='${SECRET_OF_THE_SHOP}'", token),
        ("TICKETING_DURABLE", "a.env, line 2: TICKETING_DURABLE has no value"),
    ] {
        for report in reports(&format!("OTHER=1\n{line}")) {
            assert!(report.contains(words) && !report.contains("s3cr3t"), "{line}: {report}");
        }
    }
}

/// The errors of the start and of `check`, without their warnings. Both must fail, and show no
/// secret.
fn refusals(file: &str, flags: &str, variables: &[(&str, &str)]) -> [String; 2] {
    ["", " check"].map(|command| {
        let line = format!("--env-file a.env {flags}{command}");
        let Ended { status, errors, .. } = run_with([file.as_bytes(), b""], &line, variables);
        assert!(!status.success() && !errors.contains("s3cr3t"), "{errors}");

        let is_error = |line: &&str| !line.contains("WARN") && !line.contains("warning: ");
        Vec::from_iter(errors.lines().filter(is_error)).join("\n")
    })
}

#[test]
fn beyond_loopback_a_guessable_token_stops_the_start_and_the_check() {
    // No machine has this address, so a server that accepts the token fails when it binds.
    let beyond = "--listen 192.0.2.1:1";
    for (value, is_refused) in [
        ("$(openssl rand -hex 32)", true),
        ("\"s3cr3t-shop-${SECRET}\"", true),
        ("/run/secrets/s3cr3t", true),
        ("'/run/secrets/s3cr3t'", true),
        ("'$(openssl rand -hex 32)'", true),
        ("\"change-me-before-launch\"", true),
        (TOKEN, false),
    ] {
        for errors in refusals(&format!("TICKETING_TOKEN={value}"), beyond, &[]) {
            let cause = "a.env, line 1: TICKETING_TOKEN: the token looks like a p";
            assert_eq!(errors.contains(cause), is_refused, "{value}: {errors}");
        }
    }

    for errors in refusals("", beyond, &[("TICKETING_TOKEN", "${SECRET_OF_THE_SHOP}")]) {
        assert!(errors.contains("TICKETING_TOKEN: the token looks like a placeholder"), "{errors}");
    }
}

#[test]
fn a_refused_token_exits_with_78_and_a_file_that_may_still_come_with_1() {
    for (setting, content, code) in [
        ("TICKETING_TOKEN=change-me-before-launch", "", 78),
        ("TICKETING_TOKEN_FILE=b.env", "${SECRET_OF_THE_SHOP}\n", 78),
        ("TICKETING_RIGHTS_FILE=b.env", "application a\ntoken ${SECRET_OF_A_SHOP}\nall-keys\n", 78),
        (
            "TICKETING_TOKEN_FILE=b.env\nTICKETING_OPERATOR_TOKEN_FILE=missing",
            "${SECRET_OF_THE_SHOP}",
            78,
        ),
        ("TICKETING_TOKEN_FILE=b.env", "\u{feff}\n", 1),
        ("TICKETING_TOKEN_FILE=b.env", "# Written by the secrets agent.\n", 1),
        ("TICKETING_TOKEN_FILE=missing", "", 1),
        ("TICKETING_TOKEN_FILE=.", "", 1),
        ("TICKETING_RIGHTS_FILE=missing", "", 1),
    ] {
        let files = [setting.as_bytes(), content.as_bytes()];
        let ended = run_with(files, "--env-file a.env --listen 192.0.2.1:1", &[]);
        assert_eq!(ended.status.code(), Some(code), "{setting}: {}", ended.errors);
        assert!(ended.errors.contains("token") || ended.errors.contains("RIGHTS_FILE"));
    }
}

#[test]
fn a_node_that_peers_can_reach_refuses_a_guessable_peer_token() {
    let node = run(&["cluster", "new", "--slots", "a,b,c"], &[]).output
        + "TICKETING_SLOT=0\nTICKETING_PEER_TOKEN=$(openssl rand -hex 32)";
    let address = free_address(Ipv4Addr::LOCALHOST).expect("a free port");

    for errors in refusals(&node, &format!("--listen {address} --peer-listen 192.0.2.1:1"), &[]) {
        assert!(errors.contains("TICKETING_PEER_TOKEN: the token looks like a p"), "{errors}");
    }
}

#[test]
fn a_setting_that_was_joined_to_the_last_line_stops_the_start_and_the_check() {
    for (name, value, cause) in [
        ("RUST_BACKTRACE", "1TICKETING_RIGHTS_FILE=r", "TICKETING_RIGHTS_FILE is part of"),
        ("RUST_BACKTRACE", "1TICKETING_STATE_DIR=state", "keep it stopped for 282 s"),
        ("TICKETING_STATE_DIR", "stateTICKETING_DURABLE=true", "keep it stopped for 282 s"),
        ("TICKETING_LONG_HOLDS", "trueTICKETING_TOKEN=s3cr3t", "TICKETING_TOKEN is part of"),
    ] {
        for errors in refusals(&format!("A=1\n{name}={value}"), "--listen 127.0.0.1:0", &[]) {
            assert!(errors.contains("a.env, line 2: ") && errors.contains(cause), "{errors}");
        }

        // Docker and systemd read the file themselves.
        if name.starts_with("TICKETING_") {
            for errors in refusals("", "--listen 127.0.0.1:0", &[(name, value)]) {
                assert!(
                    errors.contains(&format!("{name}: ")) && errors.contains(cause),
                    "{errors}"
                );
            }
        }
    }
}

#[test]
fn no_message_shows_a_token_that_was_joined_to_a_setting() {
    let definition = ticketing_server::definition();
    let names = definition.get_arguments().filter_map(|arg| arg.get_env()?.to_str());
    // In quotes, the text is the intended name of the directory.
    for name in names.filter(|name| *name != "TICKETING_STATE_DIR") {
        let value = format!("1TICKETING_TOKEN={TOKEN}");
        let quoted = format!("TICKETING_LISTEN=127.0.0.1:0\n{name}='{value}'");
        for (line, variables) in
            [("check --env-file a.env", &[][..]), ("--help", &[(name, &*value)])]
        {
            let Ended { output, errors, .. } = run_with([quoted.as_bytes(), b""], line, variables);
            assert!(!(output + &errors).contains("s3cr3t"), "{name}, {line}: {errors}");
        }
    }
}

#[test]
fn the_settings_do_not_show_the_path_of_a_missing_token_file() {
    for name in ["TOKEN_FILE", "PEER_TOKEN_FILE", "OPERATOR_TOKEN_FILE"] {
        let name = format!("TICKETING_{name}");
        let variables = [(&*name, "\"s3cr3t-4b1d-9f0e\"".to_owned())];
        assert!(!run(&["--help"], &variables).output.contains("s3cr3t"), "{name}");

        let errors = run(&["check", "--listen", "127.0.0.1:0"], &variables).errors;
        assert!(errors.contains(&format!("{name}: the path has quotes")), "{errors}");
    }
}

#[test]
fn a_message_quotes_little_of_a_long_value() {
    let long = "é".repeat(5_000);
    let help = run(&["--help"], &[]).output;
    let names = help.split("[env: ").skip(1).map(|rest| rest.split(['=', ']']).next());
    let mut lines: Vec<_> = names.map(|name| format!("{}={long}", name.expect("one"))).collect();
    assert!(lines.len() > 20, "{help}");
    lines.push(format!("TICKETING_{}=1", "A".repeat(10_000)));
    for line in lines {
        let text = format!("TICKETING_LISTEN=127.0.0.1:0\n{line}");
        let errors = run_with([text.as_bytes(), b""], "check --env-file a.env", &[]).errors;
        let start: String = line.chars().take(40).collect();
        assert!((1..2_000).contains(&errors.len()), "{start}: {} bytes", errors.len());
    }
}

#[test]
fn check_reports_the_settings_of_a_file_that_have_not_arrived() {
    let file = format!("export A=1\nexport TICKETING_URL=b\nTICKETING_TOKEN={TOKEN} # ours");
    let with_comment = format!("{TOKEN} # ours");
    for (name, received, code, words) in [
        ("a.env", Some(TOKEN), 0, ""),
        ("a.env", None, 1, "a.env, line 3: TICKETING_TOKEN is not being passed"),
        (
            "a.env",
            Some(&with_comment),
            0,
            "warning: a.env, line 3: the server is getting a different value",
        ),
        ("b.env", None, 1, "b.env, line 1: expected NAME=VALUE"),
        ("missing.env", None, 0, ""),
        ("a.env/unreadable", None, 0, "cannot be compared"),
    ] {
        let variables = Vec::from_iter(received.map(|token| ("TICKETING_TOKEN", token)));
        let line = format!("check --listen 127.0.0.1:0 --expect-env {name}");
        let files = [file.as_bytes(), b"set TICKETING_THREADS=1"];
        let Ended { status, errors, .. } = run_with(files, &line, &variables);
        assert_eq!((status.code(), errors.is_empty()), (Some(code), words.is_empty()), "{errors}");
        assert!(errors.contains(words) && !errors.contains(TOKEN), "{errors}");
    }
}

#[test]
fn the_service_only_refuses_to_start_if_a_setting_is_lost() {
    let unit = include_str!("../../../../../packaging/ticketing-server.service");
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).expect("a command");
    let (_, flags) = start.split_once(' ').expect("flags");
    let flags = flags.replace("/etc/ticketing/server.env", "a.env");
    let variables = [("TICKETING_MAX_KEYS", "12")];

    for file in [
        "export TICKETING_TOKEN=s3cr3t",
        "export TICKETING_TOKEN='s3cr3t",
        "export TICKETING_MAX_KEYS=5",
        "TICKETING_MAX_KEYS: 5",
        "# The end.TICKETING_TOKEN=s3cr3t",
        "A=1TICKETING_MAX_KEYS=5",
        "TICKETING_MAX_KEYS='1'2\nexport TICKETING_TOKEN=s3cr3t",
    ] {
        for (command, code) in [("", 78), (" check", 1)] {
            let line = format!("{flags} --listen 127.0.0.1:0{command}");
            let Ended { status, errors, .. } = run_with([file.as_bytes(), b""], &line, &variables);
            assert_eq!(status.code(), Some(code), "{file}: {errors}");
            assert!(errors.contains("a.env, line ") && !errors.contains("s3cr3t"), "{errors}");
        }
    }

    let home = TempDir::new().expect("a directory");
    for (name, file) in [
        ("same", Some("export TICKETING_MAX_KEYS=12\nexport A=1")),
        ("overridden", Some("TICKETING_MAX_KEYS=5")),
        ("only-for-systemd", Some("TICKETING_MAX_KEYS='1'2")),
        ("prose", Some("nothing here yet")),
        ("foreign", Some("ticketing_owner=a\nManaged by ticketing_server\n. /etc/ticketing_b.sh")),
        ("missing", None),
        ("same/unreadable", None),
    ] {
        let path = home.path().join(name);
        file.inspect(|text| fs::write(&path, text).expect("written"));
        let path = path.to_str().expect("text");
        Server::start_with(&["--listen", "127.0.0.1:0", "--expect-env", path], &variables).stop();
    }
}

#[test]
fn a_lost_setting_is_blamed_on_what_hid_it_from_systemd() {
    for (before, cause) in [
        ("\u{feff}", "byte order mark"),
        ("A=1\n\u{feff}", "byte order mark"),
        ("# As in C:\\ticketing\\\n", "the line above"),
        ("DATA=C:\\ticketing\\\n", "the line above"),
        ("A=1\r# C:\\\r", "the line above"),
        ("# C:\\\nexport ", "`export`"),
        ("\u{feff}# A comment.\n\texport ", "`export`"),
    ] {
        let file = format!("{before}TICKETING_MAX_KEYS=5");
        let line = "check --listen 127.0.0.1:0 --expect-env a.env";
        let Ended { status, errors, .. } = run_with([file.as_bytes(), b""], line, &[]);
        assert_eq!((status.code(), errors.contains(cause)), (Some(1), true), "{file}: {errors}");
    }
}

#[test]
fn the_units_own_state_directory_never_stands_in_for_that_of_the_file() {
    let files: [&[u8]; 2] = ["\u{feff}TICKETING_STATE_DIR=/data".as_bytes(), b""];
    for (unit, is_lost) in [("state", true), ("overridden", false)] {
        let variables = [("TICKETING_STATE_DIR", "state"), ("STATE_DIRECTORY", unit)];
        let line = "check --listen 127.0.0.1:0 --expect-env a.env";
        let errors = run_with(files, line, &variables).errors;
        assert_eq!(errors.contains("TICKETING_STATE_DIR is not being passed"), is_lost, "{errors}");
    }
}

#[test]
fn a_list_that_is_continued_on_an_indented_line_arrives_as_expected() {
    let files: [&[u8]; 2] = [b"TICKETING_LOG=info,\\\n  ticketing_server::net=warn", b""];
    let line = "check --listen 127.0.0.1:0 --expect-env a.env";
    let ended = run_with(files, line, &[("TICKETING_LOG", "info,  ticketing_server::net=warn")]);
    assert_eq!((ended.status.code(), &*ended.errors), (Some(0), ""));
}
