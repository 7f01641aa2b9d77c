//! `ticketing-server init`.

use super::advice::assert_steps;
use super::old_directories::Fixture;
use super::rig::{Ended, PROGRAM, end, run};
use super::safe_restarts::{Outcome, Site, Storage};
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

/// The `token_ceiling` in the `state` file of the site's directory.
fn token_ceiling(site: &Site) -> u64 {
    let state = fs::read(site.path("state/state")).expect("a record");
    let state = String::from_utf8_lossy(&state);
    let line = state.lines().find_map(|line| line.strip_prefix("token_ceiling "));
    line.expect("a ceiling").parse().expect("a number")
}

#[test]
fn it_prepares_a_directory_once() {
    for storage in [Storage::Plain, Storage::Durable] {
        let site = Site::new(false, storage);
        assert_eq!(site.restart(), Outcome::Refuses);
        assert_steps(&site.run(&["init"]).output, &["is ready", "as soon as it starts"]);
        assert_eq!(site.restart(), Outcome::Grants);
        assert!(!site.log().contains("WARN") && !site.log().contains("ERROR"), "{}", site.log());

        site.start_with_holder().0.stop();
        let again = site.run(&["init"]);
        assert_eq!(again.status.code(), Some(1));
        assert_steps(&again.errors, &["already has a record", "restored", "init --wait"]);
        assert_eq!(site.restart(), Outcome::KeepsTheLock);
    }
}

#[test]
fn a_second_init_does_not_cancel_the_wait() {
    let site = Site::new(false, Storage::Plain);
    assert_steps(&site.run(&["init", "--wait"]).output, &["is ready", "stopped", "282 s"]);
    assert!(!site.run(&["init"]).status.success());
    assert_eq!([site.restart(), site.restart()], [Outcome::Waits; 2]);
}

#[test]
fn it_leaves_a_running_server_alone() {
    for storage in [Storage::Plain, Storage::Durable] {
        let site = Site::new(false, storage);
        let (server, _) = site.start_with_holder();
        for arguments in [&["init"][..], &["init", "--wait"]] {
            assert_steps(&site.run(arguments).errors, &["in use by another server"]);
        }
        server.stop();
        assert_eq!(site.restart(), Outcome::KeepsTheLock);
    }
}

#[test]
fn a_used_directory_waits_whatever_its_last_run_was() {
    for (storage, signal) in [Storage::Plain, Storage::Durable]
        .into_iter()
        .flat_map(|storage| [(storage, "TERM"), (storage, "KILL")])
    {
        let mut site = Site::new(false, storage);
        let (server, token) = site.start_with_holder();
        server.signal(signal);
        server.wait();

        assert!(site.run(&["init", "--wait"]).status.success());
        assert!(token_ceiling(&site) >= token.get());
        for storage in [Storage::Durable, Storage::Plain] {
            site.storage = storage;
            assert_eq!(site.restart(), Outcome::Waits, "{storage:?} after {signal}");
        }
    }
}

/// These directories were written in the year 2100, so the clock can't keep the tokens growing.
#[test]
fn the_wait_keeps_tokens_that_are_ahead_of_the_clock() {
    for case in ["single-killed-ahead", "single-stopped-ahead"] {
        let site = Site::new(false, Storage::Plain);
        let fixture = Fixture::read("2864a83", case);
        fixture.copy(0, &site.path("state"));

        assert!(site.run(&["init", "--wait"]).status.success(), "{case}");
        assert!(token_ceiling(&site) >= fixture.last_token().get(), "{case}");
        assert_eq!(site.restart(), Outcome::Waits, "{case}");
    }
}

#[test]
fn it_needs_a_single_servers_directory() {
    assert_steps(&run(&["init"], &[]).errors, &["not set", "--state-dir"]);

    let site = Site::new(false, Storage::Plain);
    let created = run(&["cluster", "new", "--slots", "a:1,b:1,c:1"], &[]).output;
    let id = created.lines().find_map(|line| line.strip_prefix("TICKETING_CLUSTER_ID="));
    let of_node = site.run(&["init", "--cluster-id", id.expect("an id")]);
    assert_steps(&of_node.errors, &["a cluster node needs no `init`"]);
    assert!(!site.path("state").exists());
}

#[test]
fn its_help_says_not_to_automate_it() {
    let help = run(&["init", "--help"], &[]).output.replace('\n', " ");
    assert_steps(&help, &["Never put it into", "init container", "--wait", "--state-dir"]);
}

#[test]
fn it_acts_as_the_owner_of_the_directory() {
    let site = Site::new(false, Storage::Plain);
    let volume = site.path("volume");
    fs::create_dir(&volume).expect("ours");
    // Only root can give a directory away. Everyone else stays its owner.
    let is_root = chown(&volume, Some(54_321), Some(54_322)).is_ok();
    let owner = volume.metadata().map(|it| (it.uid(), it.gid())).expect("it exists");
    // As on a container's host, the owner can't reach its own directory.
    fs::set_permissions(site.path(""), fs::Permissions::from_mode(0o700)).expect("ours");

    for directory in [volume.join("below"), volume.clone()] {
        let ended = run(&["init", "--state-dir", directory.to_str().expect("text")], &[]);
        assert!(ended.status.success(), "{}", ended.errors);
        for name in ["", "lock", "state"] {
            let file = directory.join(name).metadata().expect("it exists");
            assert_eq!((file.uid(), file.gid()), owner, "{name}");
        }
    }

    fs::write(site.path("secret"), "").expect("ours");
    fs::remove_file(volume.join("lock")).expect("ours");
    symlink(site.path("secret"), volume.join("lock")).expect("ours");
    let ended = run(&["init", "--wait", "--state-dir", volume.to_str().expect("text")], &[]);
    assert_eq!(ended.status.success(), !is_root);
    assert_eq!(fs::read(site.path("secret")).expect("ours").is_empty(), is_root);
}

/// Runs the first command in an error's backticks, for the server's user.
fn follow_advice(ended: &Ended, user: u32) {
    assert_eq!((ended.status.code(), &*ended.output), (Some(1), ""));
    let command = ended.errors.split('`').nth(1).expect("a command");
    let script = command.replace("USER", &user.to_string());
    assert!(Command::new("sh").args(["-c", &script]).status().expect("sh").success(), "{script}");
}

/// Anyone but root only tests that `init` accepts such directories of their own.
#[test]
fn ready_means_that_the_servers_user_can_start() {
    const SERVER: u32 = 54_321;
    let is_root = rustix::process::geteuid().is_root();
    let site = Site::new(false, Storage::Plain);
    fs::set_permissions(site.path(""), fs::Permissions::from_mode(0o755)).expect("ours");
    // That user may not be allowed into the directory of the build.
    assert!(
        Command::new("cp").arg(PROGRAM).arg(site.path("server")).status().expect("cp").success()
    );

    // Open to all, with an fsGroup, below such a directory, and with a file that root has restored.
    for (index, (mode, owner, group, below)) in [
        (0o777, 0, 0, ""),
        (0o2770, 0, SERVER, ""),
        (0o2770, 0, SERVER, "below"),
        (0o700, SERVER, 0, ""),
    ]
    .into_iter()
    .enumerate()
    {
        let volume = site.path(&index.to_string());
        fs::create_dir(&volume).expect("ours");
        assert_eq!(chown(&volume, Some(owner), Some(group)).is_ok(), is_root);
        fs::set_permissions(&volume, fs::Permissions::from_mode(mode)).expect("ours");
        if owner == SERVER {
            fs::write(volume.join("locks"), "").expect("ours");
        }

        let directory = volume.join(below).display().to_string();
        let init = || run(&["init", "--wait", "--state-dir", &directory], &[]);
        if is_root {
            follow_advice(&init(), SERVER);
        }
        assert_steps(&init().output, &["is ready"]);

        let mut check = Command::new(site.path("server"));
        check.args(["check", "--listen=127.0.0.1:0", "--state-dir", &directory]).env_clear();
        check.stdout(Stdio::piped()).stderr(Stdio::piped());
        if is_root {
            check.uid(SERVER).gid(SERVER);
        }
        let checked = end(check);
        assert!(checked.status.success(), "{directory}: {}", checked.errors);
    }
}
