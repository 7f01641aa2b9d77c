//! When the limits are read, and when free memory is measured.

use super::*;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::process::{Command, Stdio};
use std::{env, thread};
use ticketing_test_servers::output_of;

/// Set in the copy of the test program that runs a single test.
const IS_COPY: &str = "HAS_THE_MEMORY_STATE_TO_ITSELF";

/// Runs the calling test in a process of its own, because the memory's state is global.
async fn in_own_process(test: impl Future<Output = ()>) {
    if env::var_os(IS_COPY).is_some() {
        return test.await;
    }

    let mut copy = Command::new(env::current_exe().expect("a path"));
    copy.args(["--exact", thread::current().name().expect("the test's name")]).env(IS_COPY, "1");
    let ended = output_of(copy.stdout(Stdio::piped()).spawn().expect("it starts"));
    let report = String::from_utf8_lossy(&ended.stdout);
    assert!(report.contains(" 1 passed"), "{report}");
}

#[tokio::test(start_paused = true)]
async fn limits_that_could_not_be_read_at_the_start_are_read_later() {
    in_own_process(async {
        let open_files = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: Some(0), ..open_files }).expect("lowered");
        set_limit(None);
        setrlimit(Resource::Nofile, open_files).expect("restored");
        assert_eq!(limit_bytes(), None);

        let _ = tokio::time::timeout(2 * MEMORY_LIMIT_PAUSE, watch(|| false)).await;
        assert!(limit_bytes().is_some());
    })
    .await;
}

#[tokio::test]
async fn a_burst_of_connections_is_measured_without_waiting_for_the_timer() {
    in_own_process(async {
        set_limit(None);
        let _connections: Vec<_> = (0..1_000).map(|_| ConnectionMemory::take()).collect();
        assert!(UNMEASURED_CONNECTION_COUNT.load(Relaxed) < 200);
    })
    .await;
}

#[test]
fn freed_memory_is_only_returned_if_the_room_for_locks_is_short() {
    for (freed_megabytes, room_megabytes, is_returned) in
        [(23, 18, true), (144, 46, true), (2, 40, false), (50, 900, false), (900, 2_000, false)]
    {
        let status = format!("RssAnon: {} kB\n", freed_megabytes * 1_000);
        let decide = |files: &Files<'_>| is_worth_returning(files, room_megabytes * 1_000_000);
        let found = Files::look_with(&|_| Ok(status.clone()), decide);
        assert_eq!(found, Some(is_returned), "{freed_megabytes} MB beside {room_megabytes} MB");
    }
}
