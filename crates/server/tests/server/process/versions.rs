//! A single server's files in a newer format: the server does not start, and changes nothing.

use super::old_directories::{Directory, Fixture};
use super::rig::{PROGRAM, run};
use crate::support::PATIENCE;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use ticketing_test_servers::Process;

/// Each file with a content of the next version, without its checksum.
fn newer_files() -> [(&'static str, Vec<u8>); 4] {
    let state = b"ticketing-server state 4\n";
    [
        ("state", [&state[..], &[b'\n'; 455]].concat()),
        ("state", [&state[..], &[7; 5_000]].concat()),
        ("locks", [&3_u32.to_be_bytes()[..], b"short"].concat()),
        ("clients", b"ticketing-server clients 2\nanything".to_vec()),
    ]
}

fn contents(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = fs::read_dir(directory).expect("readable").map(|file| file.expect("a file").path());
    files.map(|file| (file.clone(), fs::read(file).expect("readable"))).collect()
}

/// Starts a server that has to exit with 1, and returns its log.
fn refusal(arguments: &[&str], log: &Path) -> String {
    let mut command = Command::new(PROGRAM);
    command.env_clear().args(arguments).stderr(File::create(log).expect("a log"));
    let end = Process::spawn(&mut command).and_then(|mut server| server.wait(PATIENCE));
    assert_eq!(end.expect("it exits").code(), Some(1));
    fs::read_to_string(log).expect("a log")
}

#[test]
fn a_newer_file_is_refused_and_the_directory_stays_untouched() {
    for case in ["single-stopped", "single-killed"] {
        for (name, content) in newer_files() {
            let directory = Directory::new(&Fixture::read("672a9c0", case));
            let path = directory.path();
            let file = path.join(name);
            fs::write(&file, [&content[..], blake3::hash(&content).as_bytes()].concat())
                .expect("written");
            let before = contents(&path);
            let text = path.to_str().expect("text");
            let arguments = ["--listen", "127.0.0.1:0", "--state-dir", text];
            let checked = run(&[&arguments[..], &["check"]].concat(), &[]);
            assert_eq!(checked.status.code(), Some(1), "{case} {name}: {}", checked.output);
            for errors in [checked.errors, refusal(&arguments, &path.with_extension("log"))] {
                let message = format!("{} was written by a newer version", file.display());
                assert!(errors.contains(&message), "{case} {name}: {errors}");
            }
            assert!(contents(&path) == before, "{case} {name}");
        }
    }
}

/// One flipped bit can raise the version.
#[test]
fn a_file_with_a_wrong_checksum_is_damaged_and_the_server_starts() {
    for (name, content) in newer_files() {
        let directory = Directory::new(&Fixture::read("672a9c0", "single-stopped"));
        fs::write(directory.path().join(name), [&content[..], &[0; 32]].concat()).expect("written");
        directory.start().stop();
    }
}
