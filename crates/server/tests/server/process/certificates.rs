//! `ticketing-server certificates` and `cluster new --tls`.

use super::rig::{Ended, NOTHING, command, end, run};
use super::url::Url;
use crate::support::PATIENCE;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd};
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use ticketing_server::unix_milliseconds;
use ticketing_test_servers::{Process, free_address};

const NEW: [&str; 4] = ["cluster", "new", "--tls", "--slots"];

fn run_in(directory: &Path, arguments: &[&str]) -> Ended {
    let mut command = command(arguments, NOTHING);
    command.current_dir(directory);
    end(command)
}

fn succeed(directory: &Path, arguments: &[&str]) -> String {
    let ended = run_in(directory, arguments);
    assert!(ended.status.success(), "{}", ended.errors);
    ended.output
}

/// A command in a node's directory, with the settings that are there.
fn node(directory: &Path, arguments: &[&str]) -> Command {
    let arguments = [arguments, &["--env-file", "node.env"]].concat();
    let mut command = command(&arguments, &[("TICKETING_ADMIN_SOCKET", "admin")]);
    command.current_dir(directory);
    command
}

#[test]
fn a_new_tls_cluster_grants_locks_also_with_a_renewed_certificate() {
    let home = tempfile::tempdir().expect("a directory");
    let port = || free_address(Ipv4Addr::LOCALHOST).expect("a free port").port();
    let slots = [(); 3].map(|()| format!("localhost:{}/127.0.0.1:{}", port(), port())).join(",");
    let printed = succeed(home.path(), &[&NEW[..], &[&slots]].concat());
    let url = printed.lines().find_map(|line| line.strip_prefix("# TICKETING_URL=")).expect("one");
    assert!(
        printed.contains("ticketing-server --env-file node.env --state-dir state"),
        "{printed}"
    );
    let cluster = home.path().join("ticketing-cluster");
    assert_eq!(fs::read_to_string(cluster.join("url")).expect("a file"), format!("{url}\n"));
    let tokenless = fs::read_to_string(cluster.join("url-without-token")).expect("a file");
    assert_eq!(tokenless, format!("ticketings://{}\n", url.split_once('@').expect("a token").1));

    let renew = ["certificates", "--hosts", &slots, "--authority", "ticketing-cluster"];
    succeed(home.path(), &renew);
    for name in ["slot-0/cert.pem", "slot-0/key.pem"] {
        let (old, new) =
            (cluster.join(name), home.path().join("ticketing-certificates").join(name));
        assert_ne!(fs::read(&old).expect("a file"), fs::read(&new).expect("a file"));
        fs::copy(new, old).expect("copied");
    }

    let directories = [0, 1, 2].map(|slot| cluster.join(format!("slot-{slot}")));
    let nodes = directories.each_ref().map(|directory| {
        let mut node = node(directory, &["--state-dir", "state"]);
        Process::start(node.stderr(Stdio::null())).expect("it starts")
    });
    assert!(nodes[0].line.contains("auth=on tls=on"), "{}", nodes[0].line);
    for directory in &directories {
        let status =
            end(node(directory, &["status", "--wait-healthy", &PATIENCE.as_secs().to_string()]));
        assert!(status.status.success(), "{}{}", status.output, status.errors);
        for setting in ["TICKETING_TLS_CERT", "TICKETING_PEER_TLS_CERT"] {
            let line = status.output.lines().find(|line| line.starts_with(setting));
            assert!(line.is_some_and(|line| line.ends_with(" names=localhost,127.0.0.1")));
        }
    }
    Url::parse(url).take("k");
}

/// Writes an authority like those of `certificates`, and returns the date of its end.
fn write_old_authority(directory: &Path, days_left: u64) -> String {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let mut fields = CertificateParams::default();
    let name = format!("Ticketing authority {:.16}", blake3::hash(key.public_key_raw()).to_hex());
    fields.distinguished_name.push(DnType::CommonName, name);
    fields.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let now = date_time_ymd(1970, 1, 1) + Duration::from_millis(unix_milliseconds());
    fields.not_after = now + Duration::from_secs(days_left * 24 * 60 * 60);
    let certificate = fields.self_signed(&key).expect("signed");
    fs::write(directory.join("ca.pem"), certificate.pem()).expect("written");
    fs::write(directory.join("ca-key.pem"), key.serialize_pem()).expect("written");
    fields.not_after.date().to_string()
}

#[test]
fn a_renewal_warns_if_the_end_of_the_authority_cuts_it_short() {
    for (days_left, is_cut) in [(10, true), (819, true), (822, false)] {
        let home = tempfile::tempdir().expect("a directory");
        let date = write_old_authority(home.path(), days_left);
        let ended = run_in(home.path(), &["certificates", "--hosts", "a,b,c", "--authority", "."]);
        assert!(ended.status.success(), "{}", ended.errors);
        assert_eq!(ended.output.contains(&format!("ends={date}")), is_cut, "{}", ended.output);
        assert_eq!(ended.errors.lines().count(), usize::from(is_cut), "{}", ended.errors);
        let warning = format!("warning: --authority: the CA expires on {date}");
        for words in [&warning, "without --authority", "restart the clients"] {
            assert_eq!(ended.errors.contains(words), is_cut, "{}", ended.errors);
        }
    }
}

#[test]
fn without_tls_the_url_is_a_comment_after_the_fingerprint() {
    let printed = run(&["cluster", "new", "--slots", "a,b:7000/c,[::1]"], &[]).output;
    let value = |name| printed.lines().find_map(|line: &str| line.strip_prefix(name)).expect(name);
    let (token, fingerprint) = (value("TICKETING_TOKEN="), value("# fingerprint="));
    let url = format!("ticketing://{token}@a:5225,b:7000,[::1]:5225?fingerprint={fingerprint}");
    assert!(printed.contains(&format!("{fingerprint}\n# TICKETING_URL={url}\n")), "{printed}");
    assert_eq!(printed.lines().filter(|line| !line.starts_with('#')).count(), 4, "{printed}");
}

#[test]
fn secrets_are_private_and_nothing_is_overwritten() {
    let home = tempfile::tempdir().expect("a directory");
    let new = [&NEW[..], &["a,b,c", "--out", "made"]].concat();
    succeed(home.path(), &new);
    let path = |name| home.path().join("made").join(name);
    let secrets = ["ca-key.pem", "url", "slot-2/key.pem", "slot-2/token", "slot-2/peer-token"];
    for name in secrets.into_iter().chain(["", "slot-2"]) {
        assert_eq!(path(name).metadata().expect(name).permissions().mode() & 0o077, 0, "{name}");
    }
    assert!(!path("slot-2/ca-key.pem").exists());
    let contents = || secrets.map(|name| fs::read(path(name)).expect(name));
    let before = contents();
    for again in [&new[..], &["certificates", "--hosts", "a", "--out", "made"]] {
        let ended = run_in(home.path(), again);
        assert!(!ended.status.success() && ended.output.is_empty());
        assert!(ended.errors.contains("--out: made exists"), "{}", ended.errors);
    }
    assert_eq!(contents(), before);
}

#[test]
fn a_refused_command_leaves_no_files() {
    let home = tempfile::tempdir().expect("a directory");
    for name in ["one", "mixed"] {
        succeed(home.path(), &["certificates", "--hosts", "a", "--out", name]);
    }
    fs::copy(home.path().join("one/ca.pem"), home.path().join("mixed/ca.pem")).expect("copied");
    let renew = |authority| vec!["certificates", "--hosts", "a", "--authority", authority];
    for (arguments, words) in [
        (
            [&NEW[..], &["a,b,*.example:1"]].concat(),
            "--slots: \"*.example:1\" contains the character *",
        ),
        (vec!["cluster", "new", "--slots", "a,b,c", "--out", "x"], "--tls"),
        (vec!["certificates", "--hosts", "a,,b"], "entries is empty"),
        (vec!["certificates", "--hosts", "a", "--out", "no/parent"], "--out: no/parent: "),
        (renew("one/slot-0"), "--authority: one/slot-0/ca-key.pem: "),
        (renew("mixed"), "does not match the CA's private key"),
    ] {
        let ended = run_in(home.path(), &arguments);
        assert!(!ended.status.success() && ended.errors.contains(words), "{}", ended.errors);
        assert_eq!(fs::read_dir(&home).expect("a directory").count(), 2);
    }
}

#[test]
fn a_new_cluster_refuses_what_is_no_host_and_a_node_only_warns() {
    let home = tempfile::tempdir().expect("a directory");
    let new = |slots: &str| run_in(home.path(), &["cluster", "new", "--slots", slots]);
    fs::write(home.path().join("env"), new("a,b,c").output).expect("written");
    let node = |command: &[&str], slots: &str| {
        let listen = format!("--peer-listen={}", free_address(Ipv4Addr::LOCALHOST).expect("free"));
        let settings = ["--env-file", "env", "--slot", "0", &listen, "--cluster-slots", slots];
        run_in(home.path(), &[command, &settings].concat())
    };
    let fingerprint = |slots: &str| {
        let shown = node(&["cluster", "show"], slots).output;
        shown.lines().find(|line| line.starts_with("fingerprint=")).expect("a line").to_owned()
    };
    for (host, cause) in [("root@a", "user name"), ("$NODE_A", "unexpanded"), ("node a", "a space")]
    {
        let slots = format!("{host}:5225,b,c");
        let refused = new(&slots);
        assert!(!refused.status.success() && refused.errors.contains(cause), "{}", refused.errors);
        assert_eq!(fingerprint(&slots), fingerprint("a,b,c"));
        let listen = format!("--listen={}", free_address(Ipv4Addr::LOCALHOST).expect("free"));
        let checked = node(&["check", &listen], &slots);
        assert!(checked.status.success() && checked.errors.contains(cause), "{}", checked.errors);
    }
}

#[test]
fn certificates_take_every_list_that_a_new_cluster_takes() {
    for slots in ["a,b,c,", "\"a:1, b / b:2, c\"", "'a','b','c'\r", "a,\u{200b}b,c\u{a0}, "] {
        let home = tempfile::tempdir().expect("a directory");
        succeed(home.path(), &[&NEW[..], &[slots]].concat());
        let printed = succeed(home.path(), &["certificates", "--hosts", slots]);
        let names: Vec<_> = printed.lines().filter_map(|line| line.split_once("names=")).collect();
        assert!(matches!(names[..], [(_, "a"), (_, "b"), (_, "c")]), "{printed}");
    }
}

#[test]
fn a_name_with_an_underscore_gets_its_certificate_without_a_warning() {
    let home = tempfile::tempdir().expect("a directory");
    for command in [&["certificates", "--hosts"][..], &NEW] {
        let ended = run_in(home.path(), &[command, &["shop_locks,shop-locks,127.0.0.1"]].concat());
        assert!(ended.status.success() && ended.errors.is_empty(), "{}", ended.errors);
    }
}
