//! Long holds of all clients and of `ticketing lock`, with real servers.

mod command;
mod faults;
mod rotation;
mod servers;

use super::client::{Client, LONG_LEASE_SECONDS, Programs, Target};
use super::{Part, Server, part};
use crate::clock;
use crate::driver::Pending;
use crate::failure::{Check, fail, hex};
use crate::limits::{EARLINESS_MAX, STEP_LIMIT};
use crate::losses::{contest, extended, server_failure};
use crate::process::cluster::ClusterProcess;
use command::LockCommand;
use servers::Kind;
use std::path::{Path, PathBuf};
use std::time::Duration;

const LEASE_SECONDS: u32 = 15;
/// The server ends a lease an eighth late.
const LEASE_END: Duration = Duration::from_millis(LEASE_SECONDS as u64 * 1_125);
/// Time for the expiry to be committed, and for the next grant to reach its caller.
const HAND_OVER_TIME_MAX: Duration = Duration::from_millis(100);
/// Longer than any run.
const HOLD_MAX_SECONDS: u32 = 7 * 24 * 60 * 60;
const LONG_HOLDS: (&str, &str) = ("TICKETING_LONG_HOLDS", "true");
/// The name and the key of `ticketing lock`. Each client's key is its language.
const COMMAND_LINE: &str = "command-line";

/// Returns the parts, longest first. The drivers of `doomed` are killed.
pub(super) async fn parts(
    all: &Programs,
    doomed: Programs,
    time: Duration,
    previous: &[PathBuf],
) -> Check<Vec<Part>> {
    let program = command::program().await?;
    let name = format!("holds of {} s", time.as_secs());
    let survive = |kind| faults::survive(all.clone(), program.clone(), kind, time);
    let mut parts = vec![
        part(&name, survive(Kind::Cluster)),
        part(&format!("{name} at a durable server"), survive(Kind::Single)),
        part("killed holders", killed(all.clone(), doomed, program.clone())),
        part("rotation in a cluster", rotation::run(all.clone(), program.clone(), 3)),
        part("rotation at a single server", rotation::run(all.clone(), program.clone(), 1)),
        part("holds at a default server", refused(all.clone(), program.clone(), None)),
    ];
    for server in previous {
        let work = refused(all.clone(), program.clone(), Some(server.clone()));
        parts.push(part(&format!("holds at {}", server.display()), work));
    }
    Ok(parts)
}

fn key_of(name: &str) -> String {
    hex(name.as_bytes())
}

/// Asks for a long hold of the client's own key.
fn ask(client: &Client, lease_seconds: u32) -> Pending {
    let times = format!("wait_ms=20000 lease={lease_seconds} hold_max={HOLD_MAX_SECONDS}");
    client.broker.send("acquire", &format!("key={} {times}", key_of(&client.language)))
}

/// Each holder is killed directly after its first renewal, when its lease has the most time left.
async fn killed(all: Programs, doomed: Programs, program: PathBuf) -> Check<String> {
    let cluster = ClusterProcess::start_durable(&[LONG_HOLDS]).await.map_err(server_failure)?;
    let target = Target::cluster(&cluster);
    let (heirs, holders) = (all.each(&target).await?, doomed.each(&target).await?);
    let wait = |heir: &Client, name| heir.broker.acquire(&key_of(name), 60_000, LEASE_SECONDS);
    let mut waiting = Vec::new();
    for ((holder, (_, process)), heir) in holders.iter().zip(&doomed.0).zip(heirs.iter().rev()) {
        let mut call = ask(holder, LEASE_SECONDS);
        let grant = contest::granted(&holder.language, &mut call).await?;
        process.signal("KILL").await?;
        let name = &*holder.language;
        waiting.push((name, grant.valid_before, heir, wait(heir, name)));
    }
    let mut command = LockCommand::on_cluster(&program, &cluster)?;
    command.token().await?;
    command.kill().await?;
    waiting.push((COMMAND_LINE, clock::now(), &heirs[0], wait(&heirs[0], COMMAND_LINE)));
    let mut longest = Duration::ZERO;
    for (name, valid_before, heir, mut call) in waiting {
        let granted = heir.granted_at(&mut call).await?;
        let (time, limit) = (granted - call.at, extended(LEASE_END + HAND_OVER_TIME_MAX, call.at));
        if granted + EARLINESS_MAX < valid_before || time > limit {
            let expected = format!("{name}: a grant after `valid_before`, within {limit:?}");
            return fail(expected, format!("after {time:?}"));
        }
        longest = longest.max(time);
    }
    Ok(format!("keys free after {longest:.2?} at most, with leases of {LEASE_SECONDS} s"))
}

/// `server` is a program of an earlier version.
async fn refused(all: Programs, program: PathBuf, server: Option<PathBuf>) -> Check<String> {
    let server = Server::start(server.as_deref()).await?;
    let clients = all.each(&Target::single(server.address)).await?;
    for client in &clients {
        let outcome = ask(client, LONG_LEASE_SECONDS).outcome().await?;
        if outcome.text != "error HoldRefused" {
            return fail(format!("{}: HoldRefused", client.language), outcome.text);
        }
        client.hold(&key_of(&client.language), 1).await?;
    }
    refused_command(&program, &server).await?;
    clients[0].hold(&key_of(COMMAND_LINE), 1).await?;
    Ok(format!("{} refused, and their keys are free", clients.len() + 1))
}

async fn refused_command(program: &Path, server: &Server) -> Check {
    let output =
        LockCommand::on_server(program, server, LONG_LEASE_SECONDS)?.end(STEP_LIMIT).await?;
    let names_the_setting = String::from_utf8_lossy(&output.stderr).contains(LONG_HOLDS.0);
    if output.status.success() || !output.stdout.is_empty() || !names_the_setting {
        return fail("`ticketing lock` runs nothing, and names the setting", format!("{output:?}"));
    }
    Ok(())
}
