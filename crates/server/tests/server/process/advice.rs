//! Advice that could forget locks or destroy a private key must come with its precaution.

use super::rig::{Server, fail, run};
use std::fs;
use std::net::TcpListener;

/// Checks that the text has these parts, in this order.
#[track_caller]
pub(super) fn assert_steps(text: &str, parts: &[&str]) {
    let rest = parts.iter().try_fold(text, |rest, part| Some(rest.split_once(part)?.1));
    assert!(rest.is_some(), "{parts:?} are not in this order in: {text}");
}

#[test]
fn a_server_is_drained_before_it_gets_its_first_state_directory() {
    let token = [("TICKETING_TOKEN", "the-token-of-this-test".into())];
    let checked = run(&["--listen", "0.0.0.0:0", "check"], &token);
    assert_steps(&checked.errors, &["TICKETING_STATE_DIR: not set", "drain", "before you restart"]);
}

#[test]
fn no_advice_about_a_state_directory_leads_to_an_empty_start() {
    let home = tempfile::tempdir().expect("a directory");
    let [state, file] = ["state", "file"].map(|name| home.path().join(name).display().to_string());
    let start = |path| fail(&[("TICKETING_LISTEN", "127.0.0.1:0"), ("TICKETING_STATE_DIR", path)]);

    let grants = [("TICKETING_ON_MISSING_STATE", "grant".into())];
    let new = run(&["--listen", "127.0.0.1:0", "--state-dir", &state, "check"], &grants);
    assert_steps(&new.output, &["no record", "stop the server", "mount", "282 s"]);

    fs::write(&file, "").expect("written");
    assert_steps(&start(&file).errors, &["not a directory", "path", "mounted"]);

    let _running = Server::start(&["--state-dir", &state]);
    assert_steps(&start(&state).errors, &["stop that server first", "only for", "two holders"]);
}

#[test]
fn a_new_identity_comes_with_the_wait_for_old_leases() {
    let slots = "127.0.0.1:5225,127.0.0.1:5226,127.0.0.1:5227";
    let created = run(&["cluster", "new", "--slots", slots], &[]);
    assert_steps(&created.output, &["replaces", "drain", "stop", "282 s", "fencing tokens"]);

    let help = run(&["cluster", "begin-again", "--help"], &[]);
    assert_steps(&help.output, &["doubt", "stop", "282", "identity"]);
}

#[test]
fn a_restarted_node_is_healthy_before_the_next_one_stops() {
    let steps = ["drain it first", "one node at a time", "status --wait-healthy", "before"];
    assert_steps(&run(&["restart"], &[]).errors, &steps);
}

#[test]
fn nobody_is_told_to_remove_the_key_of_a_ca() {
    let home = tempfile::tempdir().expect("a directory");
    let out = home.path().to_str().expect("text");
    let errors = run(&["certificates", "--hosts", "127.0.0.1", "--out", out], &[]).errors;
    assert_steps(&errors, &["private keys", "new directory"]);
    assert!(!errors.contains("remove") && !errors.contains("delete"), "{errors}");
}

#[test]
fn a_second_server_says_whether_it_has_found_the_first() {
    let server = Server::start(&[]);
    let second = fail(&[("TICKETING_LISTEN", &server.address().to_string())]);
    assert_steps(&second.errors, &["already running", "use that one", "not share its locks"]);

    // This could be a server with TLS.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let second = fail(&[("TICKETING_LISTEN", &silent.local_addr().expect("bound").to_string())]);
    let steps = ["drain and stop", "one cluster node", "do not share locks", "different port"];
    assert_steps(&second.errors, &steps);
    assert!(!second.errors.contains("waiting for the disk"), "{}", second.errors);
}

#[test]
fn words_from_other_tools_get_a_tip_instead_of_a_guess() {
    for (words, tip) in [
        (&["start"][..], "without a subcommand"),
        (&["lock", "k"], "the `ticketing` program"),
        (&["get", "locks"], "use 'ticketing-server locks'"),
        (&["endpoint", "status"], "use 'ticketing-server status'"),
        (&["reload"], "reloads changed token, rights and certificate files"),
        (&["--data-dir", "data"], "--state-dir PATH"),
        (&["--requirepass=secret"], "--token-file PATH"),
        (&["status", "-o", "json"], "--json"),
    ] {
        let ended = run(words, &[]);
        assert_eq!(ended.status.code(), Some(78));
        assert!(ended.errors.contains(tip), "{}", ended.errors);
        assert!(!ended.errors.contains("similar") && !ended.errors.contains("secret"));
    }
}

#[test]
fn a_tip_for_one_command_does_not_replace_a_good_guess_for_another() {
    assert!(run(&["certificates", "--host", "a"], &[]).errors.contains("'--hosts'"));
    assert!(run(&["locks", "--host", "a"], &[]).errors.contains("--url URL"));
}

#[test]
fn a_yaml_file_gets_one_warning_without_its_values() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let path = file.path().display().to_string();
    let check = |content: &str| {
        fs::write(&path, content).expect("written");
        let checked = run(&["--env-file", &path, "--listen", "127.0.0.1:0", "check"], &[]);
        assert!(checked.status.success(), "{}", checked.errors);
        checked.errors
    };

    let errors = check("---\nname: ours\nstate-dir: secret\ndurable: true\n");
    assert_steps(&errors, &["line 3", "YAML", "TICKETING_STATE_DIR=VALUE", "drain"]);
    assert!(errors.matches("YAML").count() == 1 && !errors.contains("secret"), "{errors}");
    for content in ["name: ours\n", "LOG: debug\n", "log: debug\nTICKETING_MAX_KEYS=5\n"] {
        assert!(!check(content).contains("YAML"), "{content}");
    }
}

#[test]
fn a_guessed_flag_for_the_port_leads_to_the_real_one() {
    let errors = run(&["--port", "7000"], &[]).errors;
    assert!(errors.contains("--listen 127.0.0.1:"), "{errors}");
}

#[test]
fn a_release_without_a_token_says_where_to_find_it_and_to_stop_the_holder() {
    let errors = run(&["release", "key"], &[]).errors;
    assert!(errors.contains("Stop the holder") && errors.contains("locks KEY"), "{errors}");
}
