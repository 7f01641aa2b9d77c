//! Measures each client against a real server: its speed beside the usual Redis lock of its
//! language, and its processor time and memory.

mod contender;
mod load;
mod peer;
mod report;
mod rig;
mod turns;

use crate::driver::registry::{Built, Language};
use crate::failure::Check;
use crate::mock::tls::Authority;
use clap::value_parser;
use peer::{Peer, Redis};
use report::{Figures, Line};
use rig::Rig;
use std::path::Path;
use std::time::Duration;
use ticketing_test_servers::{commit, processor_name};

/// How long to measure, and where to report.
#[derive(Debug, PartialEq, clap::Args)]
pub(crate) struct Plan {
    /// Turns of each library in each workload.
    #[arg(long, value_name = "COUNT", default_value_t = 20)]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    turns: u32,
    /// The length of a turn. Warming up and the check of memory take multiples of it.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 300)]
    #[arg(value_parser = value_parser!(u64).range(1..=10_000))]
    turn_ms: u64,
    /// Check each client's memory over this many pairs of acquire and release, not over 20 turns.
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u64).range(1..))]
    pairs: Option<u64>,
    /// Write the tables into the handbook, and a headline into the README.
    #[arg(long)]
    pub(crate) update_docs: bool,
}

impl Plan {
    fn turn_time(&self) -> Duration {
        Duration::from_millis(self.turn_ms)
    }
}

/// Returns the clients to measure, with drivers that have no sanitizer or race detector. A client's
/// second mode is only measured if it has a Redis lock to be compared with.
pub(crate) fn plain(mut languages: Vec<Language>) -> Vec<Language> {
    languages.retain(|it| it.is_first() || Peer::of(&it.name, &it.directory).is_some());
    for command in languages.iter_mut().flat_map(|it| [&mut it.build, &mut it.run]) {
        command.insert_str(0, "export PLAIN_DRIVERS=yes; ");
    }
    languages
}

/// Measures one language after the other, so that they do not disturb each other. The drivers must
/// have been built. Returns whether all worked with steady memory.
pub(crate) async fn run(
    languages: &[Language],
    plan: &Plan,
    root: &Path,
    are_peers_built: bool,
) -> Result<bool, String> {
    let redis = Redis::find(root).await?;
    if plan.update_docs {
        report::check_markers(root)?;
    }
    let peers: Vec<_> = languages.iter().map(|language| Peer::of(&language.name, root)).collect();
    for peer in peers.iter().flatten().filter(|_| !are_peers_built) {
        eprintln!("{}: building its peer", peer.program.name);
        if let Built::Failed(why) | Built::NoToolchain(why) = peer.program.build().await {
            return Err(format!("cannot build the peer of {}: {why}", peer.program.name));
        }
    }
    let mut lines = Vec::new();
    for (language, peer) in languages.iter().zip(&peers) {
        eprintln!("{}: measuring", language.name);
        let outcome = measure(language, peer.as_ref(), &redis, plan).await;
        lines.push(Line {
            language: language.name.clone(),
            peer: peer.as_ref().map(|peer| peer.title),
            outcome: outcome.map_err(|failure| failure.to_string()),
        });
    }

    let provenance = format!("Commit {}, {}", commit(root), processor_name());
    let tables = report::tables(&lines, &provenance, &redis.version, plan);
    print!("{tables}");
    let is_good = lines.iter().all(Line::is_good);
    if plan.update_docs {
        if !is_good {
            return Err("the documents are unchanged, because a client failed".into());
        }
        report::update_documents(root, &tables, &report::headline(&lines))?;
    }
    Ok(is_good)
}

async fn measure(
    language: &Language,
    peer: Option<&Peer>,
    redis: &Redis,
    plan: &Plan,
) -> Check<Figures> {
    let authority = Authority::new()?;
    let plain = Rig::start(language, peer, redis, None).await?;
    let tls = Rig::start(language, peer, redis, Some(&authority)).await?;
    let speeds = turns::compare(&language.name, &plain.contenders, &tls.contenders, plan).await?;
    tls.finish().await?;
    let load = load::measure(&plain.contenders[0], plan).await?;
    plain.finish().await?;
    Ok(Figures { ours: speeds[0], theirs: speeds.get(1).copied(), load })
}
