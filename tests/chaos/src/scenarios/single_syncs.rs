//! A single server's sync fails or never happens. The server then grants another lock and loses its
//! power, and the next server must still know of that lock.

use crate::cluster::until_served;
use crate::kept::LEASE_SECONDS;
use crate::switched::{Directory, KILLED, Reaction, Server};
use crate::{Plan, programs};
use std::path::Path;
use ticketing_test_servers::Syncs;

/// No first start takes this many steps on the disk.
const STEP_COUNT_MAX: usize = 100;

/// The same process continues after a failed sync of its log.
pub(super) fn fails(server: &Path, plan: Plan) -> Result<String, String> {
    keeps_locks(server, plan, |directory, _| {
        fail_syncs_until(directory, Syncs::Unwritten, "cannot write TICKETING_STATE_DIR")?;
        directory.take_lock(LEASE_SECONDS)
    })
}

/// The process is killed in the failed sync, so its successor sees no error.
pub(super) fn kills(server: &Path, plan: Plan) -> Result<String, String> {
    keeps_locks(server, plan, |directory, durable| {
        fail_syncs_until(directory, Syncs::UnwrittenAndKilled, KILLED)?;
        directory.kill();
        serve(directory, durable)
    })
}

/// A start fails to sync the `locks` file, which a later stop writes again.
pub(super) fn of_saved_locks(server: &Path, plan: Plan) -> Result<String, String> {
    keeps_locks(server, plan, |directory, durable| {
        directory.stop()?;
        directory.storage().set_syncs(Syncs::Unwritten)?;
        if directory.run(durable, LEASE_SECONDS).is_ok() {
            return Err("the server started although its syncs fail".into());
        }
        directory.kill();

        directory.storage().set_syncs(Syncs::Work)?;
        serve(directory, durable)?;
        directory.stop()
    })
}

/// The very first start is killed after each of its steps on the disk.
pub(super) fn of_first_start(server: &Path, plan: Plan) -> Result<String, String> {
    let program = &*programs::with_glibc(server, plan.is_release)?;
    let plain = Server { program, is_durable: false };
    let mut directory = Directory::new(program, plan)?;

    for step in 1..=STEP_COUNT_MAX {
        directory.begin()?;
        directory.storage().empty()?;
        directory.may_be_new = true;
        directory.storage().kill_after(Some(step))?;
        if directory.run(plain, 1).is_ok() && directory.log().contains(KILLED) {
            return Ok(format!("{} interrupted first starts, no second holder", step - 1));
        }
        directory.kill();

        directory.storage().kill_after(None)?;
        serve(&mut directory, plain)?;
        directory.may_be_new = false;
        directory.kill();
        directory.storage().cut_power()?;
        directory.run(plain, LEASE_SECONDS).map_err(|error| format!("step {step}: {error}"))?;
    }
    Err("the first start never finishes, or is never interrupted".into())
}

/// Starts a durable server, runs `story`, cuts the power, and checks every lock that was granted.
fn keeps_locks(
    server: &Path,
    plan: Plan,
    story: impl FnOnce(&mut Directory, Server<'_>) -> Result<(), String>,
) -> Result<String, String> {
    let program = &*programs::with_glibc(server, plan.is_release)?;
    let durable = Server { program, is_durable: true };
    let mut directory = Directory::new(program, plan)?;
    directory.begin()?;
    serve(&mut directory, durable)?;

    story(&mut directory, durable)?;

    directory.kill();
    directory.storage().cut_power()?;
    serve(&mut directory, durable)?;
    directory.release_all()?;
    Ok("all locks kept".into())
}

/// No request is needed, because a server that holds a lock writes a record every second.
fn fail_syncs_until(directory: &Directory, syncs: Syncs, message: &str) -> Result<(), String> {
    directory.storage().set_syncs(syncs)?;
    until_served(|| {
        let log = directory.log();
        if log.contains(message) { Ok(()) } else { Err(format!("no `{message}` in {log}")) }
    })?;
    directory.storage().set_syncs(Syncs::Work)
}

/// Starts a server, which has to grant one more lock.
fn serve(directory: &mut Directory, server: Server<'_>) -> Result<(), String> {
    match directory.run(server, LEASE_SECONDS)? {
        Reaction::Serves => Ok(()),
        reaction => Err(format!("the locks are lost: the server {reaction:?}")),
    }
}
