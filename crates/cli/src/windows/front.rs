//! On Windows, `ticketing lock` isn't split into two processes. If it is killed, the system
//! terminates everything in the command's job object.

use std::convert::Infallible;
use std::io;
use std::process::ExitCode;

#[expect(dead_code, reason = "only Linux splits the process")]
pub(crate) enum Role {
    Alone,
    Front(Front),
    Keeper(Keeper),
}

pub(crate) struct Keeper {
    pub(crate) relay: Infallible,
    pub(crate) front: Infallible,
}

impl Keeper {
    pub(crate) fn front_pid(&self) -> u32 {
        match self.front {}
    }
}

pub(crate) enum Front {}

impl Front {
    pub(crate) fn run(self) -> ExitCode {
        match self {}
    }
}

pub(crate) fn split() -> io::Result<Role> {
    Ok(Role::Alone)
}
