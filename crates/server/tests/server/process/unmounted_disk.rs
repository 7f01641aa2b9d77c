//! A disk that is unmounted or mounted under a running single server. A symbolic link to another
//! file system stands for the mount, which would need root.

use super::advice::assert_steps;
use super::safe_restarts::{Outcome, Site, Storage};
use crate::support::{acquire, eventually};
use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;
use tempfile::TempDir;
use ticketing_wire_codec::Reply;

const EXIT_REMOVED: i32 = 3;

/// Mounts a new disk as the site's state directory.
fn mount_new_disk(site: &Site) -> TempDir {
    let device = |path: &Path| path.metadata().ok().map(|it| it.dev());
    let places = ["/dev/shm", env!("CARGO_TARGET_TMPDIR")].map(Path::new);
    let other = places.into_iter().find(|place| device(place) != device(&site.path("")));
    let disk = tempfile::tempdir_in(other.expect("two file systems")).expect("a directory");
    symlink(&disk, site.path("state")).expect("ours");
    disk
}

#[test]
fn the_server_stops_and_leaves_nothing_under_the_mount_point() {
    for (storage, has_mount_point, is_stopped) in [
        (Storage::Plain, true, false),
        (Storage::Plain, false, false),
        (Storage::Plain, true, true),
        (Storage::Durable, true, false),
    ] {
        let site = Site::new(false, storage);
        let disk = mount_new_disk(&site);
        let (server, _) = site.start_with_holder();
        server.while_stopped(|| {
            fs::remove_file(site.path("state")).expect("ours");
            if has_mount_point {
                fs::create_dir(site.path("state")).expect("ours");
            }
            if is_stopped {
                server.signal("TERM");
            }
        });

        let code = server.wait().code();
        if !is_stopped {
            assert_eq!(code, Some(EXIT_REMOVED), "{}", site.log());
            assert_steps(&site.log(), &["on another device", "Mount the right disk"]);
        }
        assert_eq!(site.path("state").exists(), has_mount_point);
        if has_mount_point {
            fs::remove_dir(site.path("state")).expect("it is empty");
        }

        symlink(&disk, site.path("state")).expect("ours");
        let is_durable = storage == Storage::Durable;
        assert_eq!(site.restart(), if is_durable { Outcome::KeepsTheLock } else { Outcome::Waits });
    }
}

#[test]
fn a_lease_that_would_be_recorded_under_the_mount_point_is_not_granted() {
    let site = Site::new(false, Storage::Plain);
    let _disk = mount_new_disk(&site);
    let server = site.start(&["--on-missing-state=grant"]);
    let mut client = site.client();
    client.take(1, "short", 1);

    fs::remove_file(site.path("state")).expect("ours");
    client.send(&acquire(2, 5, 250, "long"));
    let reply = client.try_receive();
    assert!(!matches!(reply, Ok(Reply::Granted { .. })), "{reply:?}");
    assert_eq!(server.wait().code(), Some(EXIT_REMOVED));
    assert!(!site.path("state").exists());
}

/// A supervisor restarts the server at once, and that disk's record knows nothing of its locks.
#[test]
fn a_record_on_a_disk_that_is_mounted_late_makes_the_next_start_wait() {
    for storage in [Storage::Plain, Storage::Durable] {
        let site = Site::new(false, storage);
        let disk = mount_new_disk(&site);
        assert!(site.run(&["init"]).status.success());
        fs::remove_file(site.path("state")).expect("ours");

        let (server, _) = site.start_with_holder();
        server.while_stopped(|| {
            fs::rename(site.path("state"), site.path("covered")).expect("ours");
            symlink(&disk, site.path("state")).expect("ours");
        });
        assert_eq!(server.wait().code(), Some(EXIT_REMOVED));
        assert_eq!(site.restart(), Outcome::Waits, "{storage:?}");
    }
}

#[test]
fn a_directory_that_is_removed_from_its_disk_does_not_stop_the_server() {
    let site = Site::new(false, Storage::Plain);
    let disk = mount_new_disk(&site);
    let (server, _) = site.start_with_holder();

    server.while_stopped(|| fs::remove_dir_all(&disk).expect("ours"));
    eventually("it notices", || site.log().contains("cannot write"));
    fs::create_dir(&disk).expect("ours");
    server.stop();
    assert_eq!(site.restart(), Outcome::KeepsTheLock);
}
