//! What callers see while real servers restart, freeze and go silent: their places in a queue,
//! their pauses and their long holds. Clients of all languages share each queue.

mod client;
mod holds;
mod order;
mod pauses;
pub(crate) mod queue;
mod waits;

use super::drivers;
use super::proxy::Proxy;
use super::server::{End, Server};
use crate::delay;
use crate::driver::registry::Language;
use crate::failure::{Check, fail};
use client::Programs;
use order::Fault;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

/// A part's name, and its work, which returns its figures.
type Part = (String, Pin<Box<dyn Future<Output = Check<String>> + Send>>);

fn part(name: &str, work: impl Future<Output = Check<String>> + Send + 'static) -> Part {
    (name.to_owned(), Box::pin(work))
}

/// Which parts run.
pub(crate) struct Choice<'a> {
    pub(crate) has_line: bool,
    /// How long the long holds last. `None` leaves their parts out.
    pub(crate) hold_time: Option<Duration>,
    pub(crate) is_long: bool,
    /// Server programs of earlier versions.
    pub(crate) previous: &'a [PathBuf],
    /// A text that the name of each part contains.
    pub(crate) name: &'a str,
}

/// Runs the chosen parts, and returns the figures of each. The drivers must have been built.
pub(crate) async fn judge(
    languages: &[Language],
    choice: &Choice<'_>,
) -> Check<Vec<(String, Check<String>)>> {
    if languages.is_empty() {
        return fail("a client", "none");
    }
    let all = Programs::warm(drivers(languages)?).await?;
    let mut parts = Vec::new();
    // Processes that are killed or stopped cannot serve another part.
    if let Some(time) = choice.hold_time {
        let doomed = Programs::warm(drivers(languages)?).await?;
        parts = holds::parts(&all, doomed, time, choice.previous).await?;
    }
    if choice.has_line {
        let stopped = Programs::warm(drivers(languages)?).await?;
        parts.extend(line_parts(all.clone(), stopped, choice));
        parts.extend(waits::parts(&all, choice.previous));
    }
    parts.retain(|(name, _)| name.contains(choice.name));
    if parts.is_empty() {
        return fail(format!("a part whose name contains `{}`", choice.name), "none");
    }
    let watch = tokio::spawn(delay::watch());
    let mut results = Vec::new();
    if choice.is_long {
        // The figures are those of a machine that does nothing else.
        for (name, work) in parts {
            results.push((name, work.await));
        }
    } else {
        // The long waits are little work, so the other parts need not start later for them.
        let (waits, others) =
            parts.into_iter().partition(|(name, _)| name.starts_with(waits::NAME));
        let (others, waits) = tokio::join!(side_by_side(others), side_by_side(waits));
        results.extend(others.into_iter().chain(waits));
    }
    watch.abort();
    Ok(results)
}

fn line_parts(all: Programs, stopped: Programs, choice: &Choice<'_>) -> Vec<Part> {
    let seconds = Duration::from_secs;
    let mut parts = vec![
        part("crash of a single server", order::crash(all.clone())),
        part("crash of a durable server", order::single(all.clone(), Fault::Kill)),
        part("orderly restart", order::single(all.clone(), Fault::Stop)),
        part("cut connections", order::single(all.clone(), Fault::Cut)),
        part("hand-over", order::cluster(all.clone(), Fault::Stop)),
        part("killed leader", order::cluster(all.clone(), Fault::Kill)),
        part("frozen leader", order::cluster(all.clone(), Fault::Freeze)),
        part("100 calls of one broker", order::one_broker(all.clone())),
        part("releases in a restart of 8 s", pauses::outage(all.clone(), seconds(8), 250)),
        part("free keys, frozen leader", pauses::frozen_leader(all.clone())),
        part("all connections silent", pauses::silence(all.clone())),
        part("clients stopped for 7 s", pauses::stopped_clients(stopped)),
        part("server stopped for 2 s", pauses::short_stop(all.clone())),
    ];
    for program in choice.previous {
        let name = format!("notes to {}", program.display());
        parts.push(part(&name, order::older_server(all.clone(), program.clone())));
    }
    let count = if choice.is_long { 100 } else { 2 };
    parts.push(part("server stopped for 4.5 s", pauses::long_stop(all.clone(), count)));
    if choice.is_long {
        parts.push(part("releases in a restart of 40 s", pauses::outage(all, seconds(40), 30)));
    }
    parts
}

/// The parts mostly wait. They start one after another, because a start is work.
async fn side_by_side(parts: Vec<Part>) -> Vec<(String, Check<String>)> {
    const START_PAUSE: Duration = Duration::from_millis(900);
    let mut running = Vec::new();
    for (name, work) in parts {
        running.push((name, tokio::spawn(work)));
        tokio::time::sleep(START_PAUSE).await;
    }
    let mut results = Vec::new();
    for (name, task) in running {
        let result = task.await.unwrap_or_else(|error| fail("an end", error.to_string()));
        results.push((name, result));
    }
    results
}
