//! The state directories of released single servers (`tests/compatibility/state`).

use super::crash::grant_when_active;
use super::rig::{Server, run};
use crate::support::{Client, acquire, id, now, release, release_set, renewal};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use ticketing_lock_core::lease_time;
use ticketing_test_servers::releases::{self, DURABLE_SINGLE, STORES_AT_STOP, STORES_NOTHING};
use ticketing_wire_codec::{ErrorCode, Reply, Token};

/// The directories of one server or cluster, and what was granted before it ended.
#[derive(Deserialize)]
pub(super) struct Fixture {
    #[serde(skip)]
    path: PathBuf,
    /// Keeps the files at `path` from being deleted.
    #[serde(skip)]
    _unpacked: Option<TempDir>,
    pub(super) identity: BTreeMap<String, String>,
    lease_seconds: u8,
    held: Vec<Grant>,
    /// The last grant.
    released: Grant,
    /// The sizes of the files that are stored without the zeros at their ends.
    zeros: BTreeMap<PathBuf, u64>,
}

#[derive(Deserialize)]
struct Grant {
    keys: Vec<String>,
    token: String,
    #[serde(default)]
    is_long: bool,
}

impl Grant {
    fn token(&self) -> Token {
        self.token.parse().ok().and_then(Token::new).expect("a token")
    }
}

impl Fixture {
    pub(super) fn read(commit: &str, name: &str) -> Self {
        let unpacked = releases::unpack_state(commit, name).expect("the release's archive");
        let path = unpacked.path().join(name);
        let record = fs::read(path.join("fixture.json")).expect("a fixture");
        Self {
            path,
            _unpacked: Some(unpacked),
            ..serde_json::from_slice(&record).expect("a valid record")
        }
    }

    pub(super) fn last_token(&self) -> Token {
        self.released.token()
    }

    /// Copies the directory of a slot. A single server has slot 0.
    pub(super) fn copy(&self, slot: usize, directory: &Path) {
        fs::create_dir_all(directory).expect("made");
        let slot = PathBuf::from(slot.to_string());
        for file in fs::read_dir(self.path.join(&slot)).expect("the slot's directory") {
            let name = file.expect("readable").file_name();
            let copy = directory.join(&name);
            fs::copy(self.path.join(&slot).join(&name), &copy).expect("copied");
            if let Some(size) = self.zeros.get(&slot.join(name)) {
                let file = File::options().write(true).open(copy);
                file.and_then(|file| file.set_len(*size)).expect("filled");
            }
        }
    }

    /// Asserts that exactly the recorded locks are held, that their tokens release them, and that
    /// later tokens are higher. Without `TICKETING_LONG_HOLDS`, exactly the long holds are renewed.
    pub(super) fn expect_locks(&self, client: &mut Client) {
        let mut requests = 1..;
        let mut next = || requests.next().expect("endless");
        let mut last = client.take(next(), &self.released.keys[0], 1);
        assert!(last > self.released.token());
        for grant in &self.held {
            let keys: Vec<&str> = grant.keys.iter().map(String::as_str).collect();
            for key in &keys {
                let request = next();
                client.send(&acquire(request, 0, 1, key));
                assert_eq!(client.receive(), Reply::TimedOut { request_id: id(request) }, "{key}");
            }
            let request = next();
            let answer = match grant.is_long {
                true => Reply::ReleasedSet { request_id: id(request) },
                false => Reply::Refused { request_id: id(request), code: ErrorCode::BadKey },
            };
            client.send(&renewal(request, grant.token(), keys[0]));
            assert_eq!(client.receive(), answer, "{keys:?}");
            let request = next();
            let request_id = id(request);
            let (frame, reply) = match keys[..] {
                [key] => (release(request, grant.token(), key), Reply::Released { request_id }),
                _ => {
                    (release_set(request, grant.token(), &keys), Reply::ReleasedSet { request_id })
                }
            };
            client.send(&frame);
            assert_eq!(client.receive(), reply, "{keys:?}");
            for key in keys {
                let token = client.take(next(), key, 1);
                assert!(token > last);
                last = token;
            }
        }
    }
}

/// A copy of a single server's directory.
pub(super) struct Directory {
    home: TempDir,
}

impl Directory {
    pub(super) fn new(fixture: &Fixture) -> Self {
        let directory = Self { home: tempfile::tempdir().expect("a directory") };
        fixture.copy(0, &directory.path());
        directory
    }

    pub(super) fn path(&self) -> PathBuf {
        self.home.path().join("state")
    }

    fn socket(&self) -> String {
        self.home.path().join("admin").display().to_string()
    }

    pub(super) fn start(&self) -> Server {
        let path = self.path().display().to_string();
        Server::start(&["--state-dir", &path, "--admin-socket", &self.socket()])
    }

    fn ask(&self, command: &[&str]) -> String {
        run(command, &[("TICKETING_ADMIN_SOCKET", self.socket())]).output
    }
}

#[test]
fn the_locks_of_a_stopped_server_go_on_and_survive_the_next_stop() {
    let cases = releases::since(STORES_AT_STOP).map(|commit| (commit, "single-stopped"));
    let durable = releases::since(DURABLE_SINGLE).map(|commit| (commit, "single-durable-stopped"));
    for ((commit, name), stop_count) in cases.chain(durable).flat_map(|case| [(case, 0), (case, 1)])
    {
        let fixture = Fixture::read(commit, name);
        let directory = Directory::new(&fixture);
        (0..stop_count).for_each(|_| directory.start().stop());
        let server = directory.start();
        let lines = directory.ask(&["locks", "--json"]);
        assert_eq!(lines.lines().count(), fixture.held.iter().flat_map(|held| &held.keys).count());
        for line in lines.lines() {
            let line: serde_json::Value = serde_json::from_str(line).expect("JSON");
            let holder = &line["holder"];
            assert!(holder["client"].as_str().is_some_and(|at| at.starts_with("127.")), "{line}");
            assert!(holder["lease_left_ms"].as_u64() > Some(200_000), "{line}");
        }
        fixture.expect_locks(&mut Client::open(server.address()));
    }
}

/// The first release recorded no locks at a stop, only how long their leases may run.
#[test]
fn without_recorded_locks_the_server_waits_for_their_leases_and_says_so() {
    let cases = releases::all().map(|commit| (commit, "single-killed"));
    for (commit, name) in cases.chain([(STORES_NOTHING, "single-stopped")]) {
        let fixture = Fixture::read(commit, name);
        let directory = Directory::new(&fixture);
        let server = directory.start();
        let status = directory.ask(&["status"]);
        let seconds = status.lines().find_map(|line| {
            let rest = line.strip_prefix("waiting_for the predecessor's leases, ")?;
            rest.strip_suffix(" s")?.parse::<f64>().ok()
        });
        assert!(seconds > Some(200.0), "{commit} {name}: {status}");
        let mut client = Client::open(server.address());
        client.send(&acquire(1, 0, 1, &fixture.held[0].keys[0]));
        let refusal = Reply::Refused { request_id: id(1), code: ErrorCode::NotActive };
        assert_eq!(client.receive(), refusal, "{commit} {name}");
    }
}

/// These tokens are far ahead of the clock, and a server that could not read the directory would
/// wait for the longest lease.
#[test]
fn tokens_go_on_above_the_recorded_ones() {
    std::thread::scope(|scope| {
        for commit in releases::all() {
            for name in ["single-stopped-ahead", "single-killed-ahead"] {
                scope.spawn(move || expect_higher_tokens(commit, name));
            }
        }
    });
}

fn expect_higher_tokens(commit: &str, name: &str) {
    let fixture = Fixture::read(commit, name);
    let directory = Directory::new(&fixture);
    let start = now();
    let server = directory.start();
    let status = directory.ask(&["status", "--wait-ready=30"]);
    assert!(status.contains("ready true\n"), "{commit} {name}: {status}");
    let token = grant_when_active(server.address(), &fixture.released.keys[0]);
    assert!(token > fixture.released.token(), "{commit} {name}");
    if name == "single-killed-ahead" {
        assert!(start.elapsed() >= lease_time(fixture.lease_seconds), "{:?}", start.elapsed());
    }
}
