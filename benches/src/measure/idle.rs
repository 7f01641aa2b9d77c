//! Memory of idle connections.

use std::io::{self, Error};
use std::net::TcpStream;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::Serialize;

use crate::driver::{AnyDriver, Driver, LEASE_SECONDS, with_driver};
use crate::process::Process;
use crate::system::System;

/// File descriptors for other purposes.
const OTHER_DESCRIPTORS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Idle {
    /// Number of authenticated connections.
    pub(crate) connections: usize,
    /// Resident memory without connections.
    pub(crate) before_bytes: u64,
    /// Resident memory with all connections.
    pub(crate) resident_bytes: u64,
}

/// Opens `count` connections and reads the server's memory.
pub(crate) fn run(
    system: System,
    server: &Process,
    token: Option<&str>,
    count: usize,
) -> io::Result<Idle> {
    raise_open_files(count + OTHER_DESCRIPTORS)?;
    let driver = match system.driver(LEASE_SECONDS) {
        AnyDriver::Ticketing(driver) => AnyDriver::Ticketing(driver.with_token(token)),
        other => other,
    };
    with_driver!(&driver, |driver| run_with(driver, server, count))
}

fn run_with<D: Driver>(driver: &D, server: &Process, count: usize) -> io::Result<Idle> {
    let before_bytes = server.memory()?.resident_bytes;
    let open = |_| Ok(driver.open(server.address(), 1)?.0);
    let streams: Vec<TcpStream> = (0..count).map(open).collect::<io::Result<_>>()?;
    let resident_bytes = server.memory()?.resident_bytes;
    Ok(Idle { connections: streams.len(), before_bytes, resident_bytes })
}

/// Raises the limit of open files for this process and the servers that it starts.
pub(crate) fn raise_open_files(needed: usize) -> io::Result<()> {
    let now = getrlimit(Resource::Nofile);
    let needed = needed as u64;
    if now.current.is_none_or(|current| current >= needed) {
        return Ok(());
    }
    let maximum = now.maximum.map(|maximum| maximum.max(needed));
    let wanted = Rlimit { current: Some(needed), maximum };
    setrlimit(Resource::Nofile, wanted).map_err(|error| {
        let have = now.maximum.unwrap_or_default();
        let text = format!("cannot open {needed} files, the limit is {have} (ulimit -n): {error}");
        Error::other(text)
    })
}
