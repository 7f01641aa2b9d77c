//! The `operator` lines of a rights file, on a single server.

use super::locks::Rig;
use super::operators::{OPERATOR, assert_refused, send_as};
use super::rig::{Ended, run};
use crate::support::{Client, acquire_set, connect, eventually, handshake, release};
use serde_json::Value;
use std::{fs, io};
use tempfile::TempDir;
use ticketing_wire_codec::{Reply, Token, VERDICT_REFUSED};

const CLIENT: &str = "secret-of-the-clients";
const APPLICATION: &str = "application all\ntoken secret-of-the-clients\nall-keys\n";
const CAROL: &str = "operator carol read carol all-keys\n";
const DAN: &str = "operator dan read dan shop/,order-\n";
const ERIN: &str = "operator erin release erin shop/,order-\n";
const FRED: &str = "operator fred release fred all-keys\n";

struct Site {
    rig: Rig,
    home: TempDir,
}

/// The token in the file that has an operator's name.
fn token_of(name: &str) -> String {
    format!("secret-of-the-{name}")
}

/// Writes a rights file with these operators' lines, and the token files.
fn files(lines: &[&str]) -> TempDir {
    let home = tempfile::tempdir().expect("a directory");
    for name in ["carol", "dan", "erin", "fred", "operator"] {
        fs::write(home.path().join(name), token_of(name)).expect("written");
    }
    fs::write(home.path().join("rights"), APPLICATION.to_owned() + &lines.concat()).expect("ours");
    home
}

fn path(home: &TempDir, name: &str) -> String {
    home.path().join(name).display().to_string()
}

impl Site {
    fn new(lines: &[&str]) -> Self {
        Self::with(files(lines), &[])
    }

    fn with(home: TempDir, more: &[&str]) -> Self {
        Self { rig: Rig::with(&[&["--rights-file", &path(&home, "rights")], more].concat()), home }
    }

    fn client(&self) -> Client {
        Client::over(connect(self.rig.server.address()), Some(CLIENT))
    }

    /// Takes one key or a set.
    fn take(&self, keys: &[&str]) -> Token {
        let mut client = self.client();
        if let [key] = keys {
            return client.take(1, key, 250);
        }
        let mut sorted = keys.to_vec();
        sorted.sort_unstable();
        client.send(&acquire_set(1, 0, 250, &sorted));
        match client.receive() {
            Reply::GrantedSet { token, .. } => token,
            other => panic!("a grant of {keys:?} expected: {other:?}"),
        }
    }

    fn ask(&self, name: &str, arguments: &[&str]) -> Ended {
        let url = format!("ticketing://{}@{}", token_of(name), self.rig.server.address());
        run(&[arguments, &["--url", &url]].concat(), &[("TICKETING_CLIENT_NAME", "desk".into())])
    }

    fn release(&self, name: &str, key: &str, token: Token) -> Ended {
        self.ask(name, &["release", key, "--token", &token.get().to_string()])
    }

    /// The keys that `locks` shows to an operator, separated by spaces.
    fn keys(&self, name: &str, arguments: &[&str]) -> String {
        let ended = self.ask(name, &[&["locks"], arguments].concat());
        assert!(ended.status.success(), "{}", ended.errors);
        let rows = ended.output.lines().skip(1);
        Vec::from_iter(rows.filter_map(|row| row.split(' ').next())).join(" ")
    }

    fn works(&self, name: &str) -> bool {
        self.ask(name, &["locks"]).status.success()
    }

    fn reload(&self, lines: &[&str]) {
        let rights = APPLICATION.to_owned() + &lines.concat();
        fs::write(path(&self.home, "rights"), rights).expect("written");
        self.rig.server.signal("HUP");
    }
}

#[test]
fn an_operator_sees_the_status_and_only_its_own_keys() {
    let site = Site::new(&[CAROL, DAN, ERIN, FRED]);
    for keys in [&["shop/1"][..], &["shop"], &["bank/1"], &["bank/2", "order-2"]] {
        site.take(keys);
    }

    for name in ["carol", "fred"] {
        assert_eq!(site.keys(name, &[]), "bank/1 bank/2 order-2 shop shop/1");
        assert_eq!(site.keys(name, &["bank/2"]), "bank/2");
    }
    for name in ["dan", "erin"] {
        assert_eq!(site.keys(name, &[]), "order-2 shop/1");
        for key in ["s", "shop", "shop/", "shop/1"] {
            assert_eq!(site.keys(name, &[key]), "shop/1", "{key}");
        }
        let set = site.ask(name, &["locks", "order-2", "--json"]).output;
        assert!(set.contains(r#""keys":2"#) && !set.contains("bank"), "{set}");
        for key in ["bank/", "bank/1", "bank/2", "bank/free", "shopping"] {
            assert_refused(&site.ask(name, &["locks", key]), "may not see these keys");
        }
    }
    for name in ["carol", "dan", "erin", "fred"] {
        let status = site.ask(name, &["status"]).output;
        assert!(status.contains("\nlocks 4\n") && !status.contains("bank"), "{status}");
    }
}

#[test]
fn a_release_needs_the_right_to_all_keys_of_the_lock() {
    let site = Site::new(&[CAROL, DAN, ERIN, FRED]);
    for (keys, refusal_of_erin) in [
        (&["shop/1"][..], None),
        (&["shop/1", "order-1"], None),
        (&["bank/1"], Some("may not release this key")),
        (&["bank/1", "shop/1"], Some("may not release this key")),
        (&["shop/1", "bank/1"], Some("is held together with keys")),
        (&["order-1", "shop/1", "wiki/1"], Some("is held together with keys")),
    ] {
        let token = site.take(keys);
        for name in ["carol", "dan"] {
            assert_refused(&site.release(name, keys[0], token), "may only read");
        }
        if let Some(refusal) = refusal_of_erin {
            let ended = site.release("erin", keys[0], token);
            assert_refused(&ended, refusal);
            assert!(keys[1..].iter().all(|key| !ended.errors.contains(key)), "{}", ended.errors);
        }
        assert_eq!(site.rig.lines(&[]).len(), keys.len());

        let name = if refusal_of_erin.is_some() { "fred" } else { "erin" };
        assert_eq!(site.release(name, keys[0], token).output, format!("{} released\n", keys[0]));
        assert!(site.rig.lines(&[]).is_empty());
    }

    let other = site.take(&["bank/1"]);
    assert_refused(&site.release("erin", "shop/1", other), "is not held, so");
    site.take(&["shop/1"]);
    assert_refused(&site.release("erin", "shop/1", other), "is not held with token");
    assert_eq!(site.rig.lines(&[]).len(), 2);
}

#[test]
fn foreign_keys_give_the_same_bytes_whether_they_are_held_or_free() {
    let site = Site::new(&[DAN, ERIN]);
    let mut client = site.client();
    // These are more than a list has in one batch, and each batch adds a line to the answer.
    let keys = (0..600).map(|number| format!("bank/{number}")).chain(["shop".into()]);
    let held: Vec<_> = keys.map(|key| (client.take(1, &key, 250), key)).collect();

    let answers = || {
        let mut answers = Vec::new();
        for (token, key) in [&held[0], &held[600]] {
            let token = token.get();
            let releases = [token, token + 1].map(|token| format!("release {key} {token}"));
            let lists = [format!("queue {key}"), format!("keys {key}"), "keys ".into()];
            for request in releases.iter().chain(&lists) {
                for name in ["dan", "erin"] {
                    let stream = send_as(&site.rig, &token_of(name), &format!("\n{request}\n"));
                    answers.push(io::read_to_string(stream).expect("text"));
                }
            }
        }
        answers
    };
    let while_held = answers();
    for (token, key) in &held {
        client.send(&release(2, *token, key));
        assert!(matches!(client.receive(), Reply::Released { .. }));
    }
    assert_eq!(answers(), while_held);
}

#[test]
fn an_operators_token_takes_no_lock_and_changes_no_server() {
    let site = Site::new(&[FRED]);
    let verdict = handshake(&mut connect(site.rig.server.address()), Some(&token_of("fred")));
    assert_eq!(verdict.ok(), Some(VERDICT_REFUSED));
    assert_refused(&site.ask("clients", &["locks"]), "refused the operator's token");

    for request in ["\ndrain begin\n", "\nstep-down\n"] {
        let answer = io::read_to_string(send_as(&site.rig, &token_of("fred"), request));
        assert!(answer.expect("text").contains("needs the admin socket"));
    }
}

#[test]
fn the_first_line_needs_no_restart_and_deleting_it_revokes_its_token() {
    let site = Site::new(&[]);
    assert!(!site.works("erin"));
    site.rig.logged("an `operator` line in the rights file");

    site.reload(&[ERIN, FRED]);
    eventually("the line is in force", || site.works("erin"));
    site.reload(&[FRED]);
    eventually("the token is revoked", || !site.works("erin"));
    assert!(site.works("fred"));
}

#[test]
fn check_lists_everyones_rights_and_no_token() {
    let shop = "application shop\nprefix shop/\nprefix größe:\nprefix shop/a\nconnections 7\n";
    let pasted = "operator gus read secret-of-the-gus bank/\n";
    let home = files(&[ERIN, CAROL, shop, pasted]);
    let flags = ["--listen", "127.0.0.1:0", "--rights-file", &path(&home, "rights"), "check"];
    // The default would add a warning on a machine with a low limit on open files.
    let flags = [&["--max-connections", "100"], &flags[..]].concat();

    let Ended { status, output, errors } = run(&flags, &[]);
    let expected = "TICKETING_RIGHTS_FILE applications=2 tokens=1\n\
                    application name=all tokens=1 all-keys\n\
                    application name=shop tokens=0 limit=7 prefixes=größe:,shop/\n\
                    operator name=erin right=release tokens=1 prefixes=order-,shop/\n\
                    operator name=carol right=read tokens=1 all-keys\n\
                    operator name=gus right=read tokens=0 prefixes=bank/\n\
                    A server would start with these settings.\n";
    assert_eq!(output, expected);
    assert!(status.success() && !errors.contains("secret"), "{errors}");
}

#[test]
fn the_status_names_the_operators_of_the_file_in_force() {
    let site = Site::new(&[ERIN, DAN]);
    let line = || {
        let status = site.rig.run(&["status"]).output;
        Vec::from_iter(status.lines().filter(|line| line.starts_with("operators"))).join("\n")
    };
    assert_eq!(line(), "operators dan,erin");

    let names = Vec::from_iter((0..250).map(|number| format!("{number:064}")));
    let many = names.iter().map(|name| format!("operator {name} read missing a/\n"));
    site.reload(&[DAN, &many.collect::<String>()]);
    eventually("erin has gone", || line() == format!("operators {},dan", names.join(",")));
    let status = site.ask("dan", &["status", "--json"]).output;
    let status: Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!(status["operators"][250], "dan");

    site.reload(&[]);
    eventually("the line has gone", || line().is_empty());
}

#[test]
fn a_remark_on_an_operators_line_frees_no_key() {
    let site = Site::new(&["operator erin release erin shop/ not billing\n"]);
    for key in ["shop/1", "billing/payroll"] {
        assert_refused(&site.release("erin", key, site.take(&[key])), "may not release this key");
    }

    let warning = "line 4: operator erin has no keys, because more than one word follows";
    assert!(site.rig.logged(warning).contains("WARN"));
    let status = site.ask("erin", &["status"]).output;
    assert!(status.contains(warning) && status.contains("\nhealthy true\n"), "{status}");
}

#[test]
fn a_server_with_an_operator_needs_tls_beyond_loopback() {
    let home = files(&[CAROL]);
    let flags = ["--listen", "192.0.2.1:1", "--rights-file", &path(&home, "rights")];
    for command in [&[][..], &["check"]] {
        let Ended { status, output, errors } = run(&[&flags, command].concat(), &[]);
        let said = output + &errors;
        assert!(!status.success() && said.contains("line 4: 192.0.2.1:1 is not a loop"), "{said}");
    }
}

#[test]
fn a_reload_gives_no_named_operator_all_rights() {
    let home = files(&[DAN]);
    let unlimited = path(&home, "operator");
    fs::write(&unlimited, OPERATOR).expect("written");
    let site = Site::with(home, &["--operator-token-file", &unlimited]);
    let token = site.take(&["bank/1"]);

    fs::write(&unlimited, format!("{OPERATOR}\n{}\n", token_of("dan"))).expect("written");
    site.rig.server.signal("HUP");
    let fault =
        "\nfault TICKETING_OPERATOR_TOKEN_FILE:2: this token is also listed for operator dan";
    eventually("a fault", || site.rig.run(&["status"]).output.contains(fault));
    assert_refused(&site.release("dan", "bank/1", token), "may only read");

    assert!(site.release("operator", "bank/1", token).status.success());
    let line = site.rig.logged("an operator has released");
    assert!(line.ends_with(" operator_token_line=1\n"), "{line}");
}

#[test]
fn the_log_names_the_operator_as_text_even_after_the_lines_have_moved() {
    let first = "operator 123 release erin all-keys\n";
    let second = "operator true release fred all-keys\n";
    for format in ["text", "json"] {
        let site = Site::with(files(&[first]), &["--log-format", format]);
        let expect_logged = |file: &str, name: &str, key: &str| {
            let token = site.take(&[key]);
            eventually("it is released", || site.release(file, key, token).status.success());

            let token = token.get().to_string();
            let line = site.rig.logged(&token);
            assert!(!line.contains("operator_token_line"), "{line}");
            if format == "json" {
                let object: Value = serde_json::from_str(&line).expect("JSON");
                let fields = ["key", "token", "released_by"].map(|field| object[field].as_str());
                assert_eq!(fields, [key, &token, name].map(Some), "{line}");
            } else {
                assert!(line.contains(&format!(r#"key="{key}" token={token} "#)), "{line}");
                assert!(line.ends_with(&format!("\"desk\" released_by=\"{name}\"\n")), "{line}");
            }
        };

        expect_logged("erin", "123", "42");
        site.reload(&[second, first]);
        expect_logged("fred", "true", "null");
        expect_logged("erin", "123", "false");
    }
}
