//! A server on loopback without `TICKETING_STATE_DIR`: its probe of the port, its record after
//! another server has used that port, and its disk space.

use super::advice::assert_steps;
use super::old_directories::Fixture;
use super::safe_restarts::{Outcome, Site, Storage};
use std::fs::{self, DirBuilder, File, Permissions};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::thread::sleep;
use std::time::Duration;
use ticketing_test_servers::releases::{self, DEFAULT_DIRECTORY};

/// Longer than a server takes to reserve space for its locks.
const RESERVE_TIME: Duration = Duration::from_secs(3);

/// Ends a server with `signal` while a holder is connected.
fn end_with_holder(site: &Site, signal: &str) {
    let (server, _) = site.start_with_holder();
    let mut client = site.client();
    client.take(1, "other", 250);
    server.signal(signal);
    server.wait();
    client.expect_end();
}

fn lose_temporary_files(site: &Site) {
    fs::remove_dir_all(site.default_place()).expect("ours");
}

fn space_bytes(site: &Site) -> u64 {
    let files = fs::read_dir(site.default_directory()).expect("ours").flatten();
    files.flat_map(|file| file.metadata()).map(|file| file.blocks() * 512).sum()
}

#[test]
fn without_a_record_it_waits_if_its_port_was_just_in_use() {
    for (storage, signal) in
        [(Storage::None, "INT"), (Storage::None, "KILL"), (Storage::Durable, "TERM")]
    {
        let mut site = Site::new(false, storage);
        end_with_holder(&site, signal);
        lose_temporary_files(&site);
        site.storage = Storage::None;

        let steps = ["port was just in use", "282 s", "if no client", "dev", "=grant"];
        assert_steps(&site.run(&["check"]).output, &steps);
        assert_eq!(site.restart(), Outcome::Waits, "{storage:?} after {signal}");
        assert_steps(&site.log(), &steps);

        assert_eq!(site.restart(), Outcome::Waits, "the wait has been recorded");
        assert!(!site.log().contains("port was just in use"), "{}", site.log());
    }
}

#[test]
fn a_record_or_grant_overrules_the_port() {
    let site = Site::new(false, Storage::None);
    end_with_holder(&site, "INT");
    assert_eq!(site.restart(), Outcome::KeepsTheLock);

    lose_temporary_files(&site);
    let _server = site.start(&["--on-missing-state=grant"]);
    site.client().take(1, "seat", 1);
}

/// Runs the README's server, which stops with a saved lock or without any.
fn site_with_record(has_lock: bool) -> Site {
    let site = Site::new(false, Storage::None);
    let server = site.start(&[]);
    if has_lock {
        site.client().take(1, "saved", 250);
    }
    server.stop();
    site
}

#[test]
fn a_record_is_not_trusted_after_another_server_has_used_its_port() {
    for storage in [Storage::Plain, Storage::Durable] {
        for has_lock in [false, true] {
            let mut site = site_with_record(has_lock);
            site.storage = storage;
            end_with_holder(&site, "TERM");
            assert_eq!(site.default_directory().exists(), has_lock);

            site.storage = Storage::None;
            assert_eq!(site.restart(), Outcome::Waits, "{storage:?}");
            assert_eq!(site.log().contains("port was just in use"), !has_lock, "{}", site.log());
        }
    }
}

#[test]
fn the_record_of_a_server_with_both_loopback_addresses_is_outdated_too() {
    let with_directory: &[&str] = &["--on-missing-state=grant"];
    for (storage, arguments) in [(Storage::Plain, with_directory), (Storage::None, &[])] {
        let mut site = site_with_record(false);
        let record = site.default_place().join(format!("[::1]:{}.state", site.address.port()));
        fs::rename(site.default_directory(), &record).expect("ours");
        site.storage = storage;
        site.start(arguments).stop();
        assert!(!record.exists(), "{storage:?}");
    }
}

#[test]
fn a_server_that_waits_at_each_start_outdates_the_record_too() {
    let site = site_with_record(true);
    site.start(&["--on-missing-state=wait"]).stop();
    assert_eq!(site.restart(), Outcome::Waits);
}

#[test]
fn it_grants_at_once_after_a_run_with_a_directory_if_the_port_is_quiet() {
    let mut site = site_with_record(false);
    site.storage = Storage::Plain;
    site.start(&["--on-missing-state=grant"]).stop();
    site.storage = Storage::None;
    assert_eq!(site.restart(), Outcome::Grants);
}

#[test]
fn tests_and_commands_leave_the_record_alone() {
    let site = site_with_record(true);
    let record = || fs::read(site.default_directory().join("state")).expect("ours");
    let before = record();

    site.start(&["--on-missing-state=grant"]).stop();
    let listen = format!("--listen={}", site.address);
    assert!(site.run(&["dev", &listen, "--", "true"]).status.success());
    let directory = format!("--state-dir={}", site.path("state").display());
    for command in ["init", "check"] {
        assert!(site.run(&[command, &directory]).status.success(), "{command}");
    }
    assert_eq!(record(), before);
}

#[test]
fn a_record_that_is_locked_or_not_private_stays_and_stops_no_start() {
    let mut site = site_with_record(true);
    site.storage = Storage::Plain;
    let run_leaves_record = || {
        let record = || fs::read(site.default_directory().join("state")).expect("ours");
        let before = record();
        site.start(&["--on-missing-state=grant"]).stop();
        record() == before
    };

    let directory = File::open(site.default_directory()).expect("ours");
    directory.lock().expect("unused");
    assert!(run_leaves_record());
    directory.unlock().expect("ours");

    for mode in [0o755, 0o700] {
        fs::set_permissions(site.default_place(), Permissions::from_mode(mode)).expect("ours");
        assert_eq!(run_leaves_record(), mode == 0o755);
    }
}

#[test]
fn every_wait_names_dev() {
    let site = Site::new(false, Storage::None);
    site.start_with_holder().0.kill();
    assert_eq!(site.restart(), Outcome::Waits);
    assert_steps(&site.log(), &["not granting locks until", "`ticketing-server dev`"]);

    fs::remove_file(site.default_directory().join("state")).expect("ours");
    assert_eq!(site.restart(), Outcome::Waits);
    assert_steps(&site.log(), &["is missing", "`ticketing-server dev`"]);
}

#[test]
fn it_opens_the_directories_of_releases_and_reserves_no_space() {
    for commit in releases::since(DEFAULT_DIRECTORY) {
        let copy = |case| {
            let (site, fixture) = (Site::new(false, Storage::None), Fixture::read(commit, case));
            DirBuilder::new().mode(0o700).create(site.default_place()).expect("ours");
            fixture.copy(0, &site.default_directory());
            (site, fixture)
        };
        assert_eq!(copy("single-default-killed").0.restart(), Outcome::Waits);

        let (site, fixture) = copy("single-default-stopped");
        let server = site.start(&[]);
        fixture.expect_locks(&mut site.client());
        sleep(RESERVE_TIME);
        assert!(space_bytes(&site) < 100_000, "{}", space_bytes(&site));
        server.stop();
        assert!(space_bytes(&site) < 100_000, "{}", space_bytes(&site));
    }
}
