//! A rotation of the client token without a restart, while all clients hold, wait and call.

use super::super::client::{Client, LONG_LEASE_SECONDS, Programs};
use super::super::order::tolerance;
use super::super::queue::{KEY, Queue, status_shows};
use super::command::LockCommand;
use super::{COMMAND_LINE, LONG_HOLDS, ask, key_of};
use crate::clock;
use crate::failure::{Check, fail, hex};
use crate::limits::STEP_LIMIT;
use crate::losses::{contest, server_failure};
use crate::process::server::{Profile, blocking, server_binary};
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;
use ticketing_test_servers::{Cluster, Status, free_slots};

const OLD: &str = "the-token-before-the-rotation";
const NEW: &str = "the-token-after-the-rotation";
/// Short, so that a hold which isn't renewed after the cut ends during the test.
const LEASE_SECONDS: u32 = 5;
const SPACING: Duration = Duration::from_millis(50);

/// `slot_count` is 1 for a single server. `program` is the command line.
pub(super) async fn run(all: Programs, program: PathBuf, slot_count: usize) -> Check<String> {
    let home = TempDir::new()?;
    let path = home.path().join("token");
    fs::write(&path, OLD)?;
    let file = path.to_string_lossy();
    let (servers, socket) = start(slot_count, file.to_string()).await?;

    let identity = &servers.identity;
    let addresses = Vec::from_iter(identity.slots.iter().map(|slot| slot.clients.to_string()));
    let mut url = format!("ticketing://{}?token_file={file}", addresses.join(","));
    if !identity.is_single() {
        url += &format!("&fingerprint={}", hex(&identity.fingerprint));
    }
    let clients = all.each_with(&url).await?;
    let mut command = LockCommand::start(&program, &[("TICKETING_URL", url)], LEASE_SECONDS)?;
    command.token().await?;

    let mut holds = Vec::from_iter(clients.iter().map(|client| ask(client, LEASE_SECONDS)));
    for (client, hold) in clients.iter().zip(&mut holds) {
        contest::granted(&client.language, hold).await?;
    }
    let held = clients[0].hold(KEY, LONG_LEASE_SECONDS).await?;
    let mut queue = Queue::new(Duration::ZERO, LONG_LEASE_SECONDS);
    queue.line_up(clients.iter().cycle().take(2 * clients.len()), &socket, SPACING).await?;

    // The handbook's steps. The clients' file is the servers'.
    let begun = clock::now();
    let mut call_count = 0;
    for (tokens, seconds) in [([NEW, OLD].join("\n"), 1), (NEW.into(), 3 + LEASE_SECONDS)] {
        fs::write(path.with_extension("new"), tokens)?;
        fs::rename(path.with_extension("new"), &path)?;
        servers
            .nodes
            .iter()
            .flatten()
            .try_for_each(|node| node.signal("HUP"))
            .map_err(server_failure)?;
        call_count += keep_calling(&clients, Duration::from_secs(seconds.into())).await?;
    }

    status_shows(&socket, "waiters", queue.len()).await?;
    let tolerance = tolerance(begun);
    clients[0].release(&held).await?;
    let swapped = queue.drain().await?.check(tolerance)?;
    for (client, hold) in clients.iter().zip(&holds) {
        client.broker.release(hold).expect("released").await?;
    }
    let ended = command.end(STEP_LIMIT).await?;
    if !ended.status.success() {
        return fail(format!("{COMMAND_LINE}: its hold survives"), format!("{ended:?}"));
    }

    // Otherwise the connections with the old token would still be open.
    let status = Status::read(&socket)?.text().to_owned();
    if status.contains("place=removed") || !status.contains("TICKETING_TOKEN_FILE tokens=1") {
        return fail("only connections with the new token", status);
    }
    Ok(format!("{call_count} calls and {} long holds; {swapped}", holds.len() + 1))
}

/// Also returns the admin socket of the server that grants.
async fn start(slot_count: usize, token_file: String) -> Check<(Cluster, PathBuf)> {
    let program = server_binary(Profile::Debug).await.map_err(server_failure)?;
    let start = move || {
        let slots = free_slots(slot_count).map_err(|error| error.to_string())?;
        let mut servers = Cluster::new(&program, slots, &[])?;
        let settings = [
            LONG_HOLDS,
            ("TICKETING_ON_MISSING_STATE", "grant"),
            ("TICKETING_REMOVED_TOKEN_GRACE", "1s"),
            ("TICKETING_TOKEN_FILE", &token_file),
        ];
        for slot in 0..slot_count {
            // SIGHUP would stop a server that has a terminal.
            let mut command = Command::new("setsid");
            command.arg(&program);
            servers.nodes[slot] = Some(servers.spawn(slot, command, &settings)?);
        }

        let slot = if slot_count == 1 { 0 } else { servers.leader(STEP_LIMIT)? };
        let socket = servers.admin_socket(slot);
        Ok((servers, socket))
    };
    blocking(start).await.map_err(server_failure)
}

/// Lets one client after another take and release a free key, and returns how often.
async fn keep_calling(clients: &[Client], time: Duration) -> Check<usize> {
    let end = clock::now() + time;
    let mut count = 0;
    for client in clients.iter().cycle().take_while(|_| clock::now() < end) {
        let call = client.hold(&key_of("free"), LONG_LEASE_SECONDS).await?;
        client.release(&call).await?;
        count += 1;
        tokio::time::sleep(SPACING / 5).await;
    }
    Ok(count)
}
