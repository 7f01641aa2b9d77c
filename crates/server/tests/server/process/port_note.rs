//! Single servers with different state directories that follow each other on one port.

use super::advice::assert_steps;
use super::disk::pipe;
use super::safe_restarts::{Outcome, Site, Storage};
use crate::support::eventually;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

const GRANT: &str = "--on-missing-state=grant";
const ADVICE: [&str; 4] =
    ["no record of the last server on this port", "TICKETING_STATE_DIR", "if no client", "dev"];

fn note(site: &Site) -> PathBuf {
    site.default_place().join(format!("{}.last", site.address.port()))
}

/// Gives the default directory and the one of `storage` a record without locks, in that order.
fn site_with_records(storage: Storage) -> Site {
    let mut site = Site::new(false, Storage::None);
    site.start(&[]).stop();
    site.storage = storage;
    site.start(&[GRANT]).stop();
    site
}

fn end_with_holder(site: &Site, signal: &str) {
    let (server, _) = site.start_with_holder();
    server.signal(signal);
    server.wait();
}

#[test]
fn a_start_without_the_directory_waits_and_can_be_corrected() {
    for (storage, signal) in
        [(Storage::Plain, "TERM"), (Storage::Durable, "TERM"), (Storage::Durable, "KILL")]
    {
        let mut site = site_with_records(storage);
        end_with_holder(&site, signal);

        site.storage = Storage::None;
        assert_steps(&site.run(&["check"]).output, &ADVICE);
        assert_eq!(site.restart(), Outcome::Waits, "{storage:?} after {signal}");
        assert_steps(&site.log(), &ADVICE);

        // The run that has only waited must not erase the leases that it has waited for.
        fs::remove_dir_all(site.default_directory()).expect("ours");
        assert_steps(&site.run(&["check"]).output, &ADVICE);

        site.storage = storage;
        assert_eq!(site.restart(), Outcome::KeepsTheLock, "{storage:?} after {signal}");
    }
}

#[test]
fn a_start_without_any_record_waits_although_the_port_is_quiet() {
    let mut site = Site::new(false, Storage::Plain);
    site.start(&[GRANT]).kill();

    site.storage = Storage::None;
    assert_eq!(site.restart(), Outcome::Waits);
    assert_steps(&site.log(), &ADVICE);
    assert_eq!(site.restart(), Outcome::Waits, "the wait has been recorded");
}

#[test]
fn the_way_back_to_the_directory_waits_too() {
    for storage in [Storage::Plain, Storage::Durable] {
        for signal in ["TERM", "KILL"] {
            let mut site = site_with_records(storage);
            site.storage = Storage::None;
            end_with_holder(&site, signal);

            site.storage = storage;
            assert_eq!(site.restart(), Outcome::Waits, "{storage:?} after {signal}");
            assert_steps(&site.log(), &ADVICE);
        }
    }
}

/// The log's own tokens are older than the default directory's record.
#[test]
fn a_resumed_log_outdates_the_record_of_a_server_in_between() {
    let mut site = Site::new(false, Storage::Durable);
    site.start(&[GRANT]).kill();
    fs::remove_file(note(&site)).expect("ours");
    site.storage = Storage::None;
    site.start(&[]).stop();

    site.storage = Storage::Durable;
    end_with_holder(&site, "KILL");
    site.storage = Storage::None;
    assert_steps(&site.run(&["check"]).output, &ADVICE);

    site.storage = Storage::Durable;
    assert_eq!(site.restart(), Outcome::KeepsTheLock, "its own note makes no server wait");
}

/// Release 0.4.0 lowers the token in `state` in this way when it resumes a log.
#[test]
fn a_log_that_knows_the_noted_run_is_resumed_although_its_state_file_is_older() {
    let site = Site::new(false, Storage::Durable);
    end_with_holder(&site, "KILL");
    let older = fs::read(site.path("state/state")).expect("ours");

    let server = site.start(&[]);
    eventually("it serves", || site.run(&["status"]).status.success());
    server.kill();
    fs::write(site.path("state/state"), older).expect("ours");
    assert_eq!(site.restart(), Outcome::KeepsTheLock);
}

#[test]
fn the_loopback_addresses_share_a_note() {
    let mut site = Site::new(false, Storage::None);
    site.start(&[]).kill();

    site.storage = Storage::Plain;
    for (host, waits) in [("[::1]", true), ("0.0.0.0", true), ("[::]", true), ("127.0.0.2", false)]
    {
        let listen = format!("--listen={host}:{}", site.address.port());
        let checked = site.run(&["check", &listen, "--on-missing-state=wait"]);
        assert_eq!(checked.output.contains(ADVICE[0]), waits, "{host}: {}", checked.output);
    }
}

#[test]
fn nothing_waits_after_a_stop_without_locks_or_after_init_or_with_grant() {
    let mut site = site_with_records(Storage::Plain);
    site.storage = Storage::None;
    assert_eq!(site.restart(), Outcome::Grants);

    end_with_holder(&site, "KILL");
    site.storage = Storage::Plain;
    end_with_holder(&site, "KILL");

    fs::remove_dir_all(site.path("state")).expect("ours");
    assert!(site.run(&["init"]).status.success());
    assert_eq!(site.restart(), Outcome::Grants);
}

#[test]
fn tests_and_commands_leave_the_note_alone() {
    let site = Site::new(false, Storage::None);
    end_with_holder(&site, "TERM");
    let before = fs::read(note(&site)).expect("a note");

    site.start(&[GRANT]).stop();
    let listen = format!("--listen={}", site.address);
    assert!(site.run(&["dev", &listen, "--", "true"]).status.success());
    let directory = format!("--state-dir={}", site.path("state").display());
    for command in ["init", "check"] {
        assert!(site.run(&[command, &directory]).status.success(), "{command}");
    }
    assert_eq!(fs::read(note(&site)).expect("a note"), before);
}

#[test]
fn a_stop_writes_the_note_again_if_the_temporary_files_were_removed() {
    let mut site = Site::new(false, Storage::Plain);
    let (server, _) = site.start_with_holder();
    fs::remove_dir_all(site.default_place()).expect("ours");
    server.stop();

    site.storage = Storage::None;
    assert_steps(&site.run(&["check"]).output, &ADVICE);
}

#[test]
fn a_note_that_cannot_be_used_stops_no_start() {
    let obstacles: [fn(&Site); 5] = [
        |site| fs::write(note(site), format!("{0} {0}", u64::MAX)).expect("ours"),
        |site| fs::write(note(site), b"\xff\0\n").expect("ours"),
        |site| fs::create_dir(note(site)).expect("ours"),
        |site| pipe(&note(site)),
        |site| {
            fs::write(note(site), format!("{0} {0}\n", u64::MAX)).expect("ours");
            fs::set_permissions(site.default_place(), Permissions::from_mode(0o755)).expect("ours");
        },
    ];
    for (number, obstruct) in obstacles.into_iter().enumerate() {
        let site = site_with_records(Storage::Plain);
        fs::remove_file(note(&site)).expect("ours");
        obstruct(&site);
        assert_eq!(site.restart(), Outcome::Grants, "obstacle {number}");
    }
}
