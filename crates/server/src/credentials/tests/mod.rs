//! Tokens and rights as people write and edit them, read from real files. No socket is opened.

mod applications;
mod connections;
mod model;
mod operators;
mod slips;
mod token_files;

use super::reload::Occasion;
use super::tokens::Tokens;
use super::tokens::fault::Fault;
use super::{CredentialFiles, OperatorLogin};
use crate::config::Settings;
use clap::Parser;
use std::ffi::CString;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};
use tempfile::TempDir;
use ticketing_auth::{ClientToken, ClusterId, PROOF_SIZE_BYTES, PeerSide, PeerTokens};
use ticketing_engine::requests::access::logins::Login;

/// The parts of a server that decide who may connect, and with which rights.
struct Rig {
    home: TempDir,
    settings: Settings,
    files: CredentialFiles,
}

impl Rig {
    /// Writes the files, and starts. A flag's value that names one of them becomes its path.
    fn start(files: &[(&str, impl AsRef<[u8]>)], flags: &[&str]) -> Result<Self, String> {
        let home = tempfile::tempdir().expect("a directory");
        for (name, content) in files {
            fs::write(home.path().join(name), content).expect("written");
        }
        let settings = Settings::parse_from(["server"].iter().chain(flags).map(|word| {
            let path = home.path().join(word);
            if path.exists() { path } else { word.into() }
        }));

        let mut rig = Self { home, settings, files: without_tokens() };
        rig.restart().map(|()| rig)
    }

    /// Starts a node that has the files `clients`, `operators`, `peers` and `rights`.
    fn start_node(files: &[(&str, impl AsRef<[u8]>)], peer_listen: &str) -> Result<Self, String> {
        let id = ClusterId::new([1; 16], 1_700_000_000, 60);
        let flags = format!(
            "--cluster-id={id} --cluster-slots=a,b,c --slot=0 --peer-listen={peer_listen} \
             --token-file clients --operator-token-file operators --peer-token-file peers \
             --rights-file rights"
        );
        Self::start(files, &Vec::from_iter(flags.split(' ')))
    }

    /// Keeps the old process if the new one refuses to start.
    fn restart(&mut self) -> Result<(), String> {
        let files = CredentialFiles::new(&self.settings);
        match files.token_faults() {
            [] => self.files = files,
            faults => return Err(joined(faults)),
        }
        Ok(())
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        self.remove(name);
        fs::write(self.home.path().join(name), content).expect("written");
    }

    fn remove(&self, name: &str) {
        // Some file systems wait for the disk when a file is overwritten.
        let _ = fs::remove_file(self.home.path().join(name));
    }

    fn reload(&mut self) {
        self.files.check(Occasion::Request, 0);
    }

    fn replace(&mut self, name: &str, content: impl AsRef<[u8]>) {
        self.write(name, content);
        self.reload();
    }

    fn tokens(&self) -> Arc<Tokens> {
        self.files.tokens().get()
    }

    fn client(&self, token: &str) -> Option<Login> {
        self.tokens().find(b"message", &prove(token))
    }

    fn operator(&self, token: &str) -> Option<OperatorLogin> {
        self.tokens().find_operator(b"message", &prove(token))
    }

    fn is_peer(&self, token: &str) -> bool {
        let own = PeerTokens::from_value("peer", token).expect("valid");
        let proof = own.prove(0, PeerSide::Dialer, b"m");
        let accepted = self.files.peer_tokens().map(|tokens| tokens.get());
        accepted.is_some_and(|tokens| tokens.verify(PeerSide::Dialer, b"m", &proof).is_some())
    }

    /// Whether the token is accepted in any role.
    fn admits(&self, token: &str) -> bool {
        self.client(token).is_some() || self.operator(token).is_some() || self.is_peer(token)
    }

    fn faults(&self) -> String {
        joined(self.files.token_faults())
    }
}

fn joined(faults: &[Fault]) -> String {
    Vec::from_iter(faults.iter().map(|fault| &*fault.text)).join("\n")
}

fn prove(token: &str) -> [u8; PROOF_SIZE_BYTES] {
    ClientToken::new(token.as_bytes()).expect("valid").prove(b"message")
}

/// The files of a server on loopback that has no settings.
pub(super) fn without_tokens() -> CredentialFiles {
    CredentialFiles::new(&Settings::parse_from(["server"]))
}

/// Creates a named pipe for the tests of the other modules.
#[expect(unsafe_code, reason = "`rustix` has no `mkfifoat` on macOS")]
pub(super) fn make_pipe(path: &Path) {
    let path = CString::new(path.as_os_str().as_encoded_bytes()).expect("a path");
    // SAFETY: the call only reads the string.
    let result = unsafe { libc::mkfifo(path.as_ptr(), libc::S_IRWXU) };
    assert_eq!(result, 0, "{path:?}: {}", io::Error::last_os_error());
}
