//! What the answer to the release means for the exit code.

use crate::command::{code, output, stderr, ticketing};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use ticketing_test_models::servers::{Act, Request, Server};
use ticketing_wire_codec::{ErrorCode, Reply};

fn forget_the_lock(request: &Request) -> Act {
    match request.kind.is_acquire() {
        true => Act::Grant(41),
        false => Act::Reply(Reply::NotHeld { request_id: request.id }),
    }
}

/// A script for a server that treats the first release as `$act` says, and then has no lock.
macro_rules! after_first_release {
    ($request:pat => $act:expr) => {
        |request: &Request| {
            static HAS_COME: AtomicBool = AtomicBool::new(false);
            if request.kind.is_acquire() || HAS_COME.swap(true, Ordering::Relaxed) {
                return forget_the_lock(request);
            }
            let $request = request;
            $act
        }
    };
}

const LOST: Option<&str> = Some("no longer held");
const MAYBE_LOST: Option<&str> = Some("may have been lost");

/// Returns the exit code, and what was said about the lock.
async fn run(script: fn(&Request) -> Act, lease: &str, job: &str) -> (i32, Option<&'static str>) {
    let server = Server::start(script).await;
    let arguments = ["lock", "k", "--lease", lease, "--", "sh", "-c", job];
    let output = output(ticketing(server.address, &arguments)).await;
    (
        code(&output),
        [LOST, MAYBE_LOST].into_iter().flatten().find(|it| stderr(&output).contains(it)),
    )
}

#[tokio::test]
async fn a_lost_lock_is_no_success() {
    assert_eq!(run(forget_the_lock, "250s", "true").await, (124, LOST));
    assert_eq!(run(forget_the_lock, "250s", "exit 3").await, (3, LOST));

    // A server that refuses a release hasn't executed it.
    let refusing = after_first_release!(request => {
        Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::NoLeader })
    });
    assert_eq!(run(refusing, "250s", "true").await, (124, LOST));
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_lock_that_expired_while_the_keeper_was_stopped_is_no_success() {
    // The command exits with 0 at once. A daemon resumes the keeper after the lease.
    let job = "kill -s STOP $PPID; setsid sh -c \"sleep 3; kill -s CONT $PPID\" &";
    assert_eq!(run(forget_the_lock, "3s", job).await, (124, LOST));
}

#[tokio::test]
async fn a_release_that_was_sent_twice_only_warns() {
    let scripts: [fn(&Request) -> Act; 3] = [
        after_first_release!(_ => Act::Cut),
        after_first_release!(_ => Act::Nothing),
        after_first_release!(request => {
            Act::Reply(Reply::Indeterminate { request_id: request.id })
        }),
    ];
    for script in scripts {
        assert_eq!(run(script, "250s", "true").await, (0, MAYBE_LOST));
    }
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "compared with the lease")]
async fn a_lease_that_runs_out_during_the_release_has_covered_the_work() {
    static BEGAN: OnceLock<Instant> = OnceLock::new();
    let leaderless = |request: &Request| {
        let is_over = BEGAN.get_or_init(Instant::now).elapsed() > Duration::from_secs(3);
        if request.kind.is_acquire() || is_over {
            return forget_the_lock(request);
        }
        Act::Reply(Reply::Refused { request_id: request.id, code: ErrorCode::NoLeader })
    };
    assert_eq!(run(leaderless, "3s", "true").await, (0, None));
}
