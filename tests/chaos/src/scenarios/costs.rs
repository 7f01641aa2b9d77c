//! What a grant and a hand-off cost with three durable nodes whose disks and links take time. The
//! callers are beside the leader.

use crate::client::{Answer, Connection};
use crate::clock::now;
use crate::cluster::Cluster;
use crate::{Plan, programs};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};
use ticketing_test_servers::{Storage, Syncs};

const SYNC_MILLISECONDS: u32 = 2;
const ROUND_TRIP_MILLISECONDS: [u32; 4] = [2, 20, 80, 200];
const CALLER_COUNT: u32 = 64;
/// Callers of the busy key.
const RIVAL_COUNT: u32 = 4;
const WARM_UP_TIME: Duration = Duration::from_secs(1);
const MEASURING_TIME: Duration = Duration::from_secs(5);
/// The wait and the lease of each acquire.
const PATIENCE_SECONDS: u8 = 20;
/// A request under load may take so many times as long as a lone one. This applies where the round
/// trip is longer than a sync, because under load a request also waits for the sync in progress.
const SLOWDOWN_MAX: f64 = 1.2;

pub(super) fn costs(server: &Path, plan: Plan) -> Result<String, String> {
    let server = programs::with_glibc(server, plan.is_release)?;
    let mut lines = vec![format!(
        "mean times with syncs of {SYNC_MILLISECONDS} ms\n\
         | round trip | a lone request | with {CALLER_COUNT} callers | ÷ (round trip + sync) \
         | their pairs/s | a hand-off of a busy key |\n|---|---|---|---|---|---|"
    )];
    let mut too_slow = Vec::new();
    for milliseconds in ROUND_TRIP_MILLISECONDS {
        let round_trip = Duration::from_millis(milliseconds.into());
        let cluster = start(&server, round_trip)?;
        let pairs_per_second = measure(&cluster, round_trip, CALLER_COUNT, CALLER_COUNT)?;
        // A request takes half a pair. Timing only the acquires would mislead: callers fall into
        // step with the log's entries, so that either acquires or releases do all the waiting.
        let loaded = 500.0 * f64::from(CALLER_COUNT) / pairs_per_second;
        let lone = 500.0 / measure(&cluster, round_trip, 1, 1)?;
        let hand_off = 1_000.0 / measure(&cluster, round_trip, RIVAL_COUNT, 1)?;
        let ratio = loaded / f64::from(milliseconds + SYNC_MILLISECONDS);
        lines.push(format!(
            "| {milliseconds} ms | {lone:.1} ms | {loaded:.1} ms | {ratio:.2} \
             | {pairs_per_second:.0} | {hand_off:.1} ms |"
        ));
        if milliseconds > SYNC_MILLISECONDS && loaded > lone * SLOWDOWN_MAX {
            too_slow.push(round_trip);
        }
    }
    let table = lines.join("\n");
    if too_slow.is_empty() {
        return Ok(table);
    }
    Err(format!("load makes a request over {SLOWDOWN_MAX} times as long at {too_slow:?}; {table}"))
}

fn start(server: &Path, round_trip: Duration) -> Result<Cluster, String> {
    let mut cluster = Cluster::far_apart(server, round_trip)?;
    cluster.keep_state()?;
    cluster.storage.iter_mut().try_for_each(Storage::simulate_disk)?;
    cluster.start_all()?;
    for storage in &cluster.storage {
        storage.set_syncs(Syncs::Slow { milliseconds: SYNC_MILLISECONDS })?;
    }
    cluster.acquire_free("first")?;
    Ok(cluster)
}

/// Returns the pairs per second of all callers.
fn measure(
    cluster: &Cluster,
    round_trip: Duration,
    caller_count: u32,
    key_count: u32,
) -> Result<f64, String> {
    let connections = (0..caller_count).map(|_| cluster.connect().map(Connection::without_history));
    let connections = connections.collect::<Result<Vec<_>, _>>()?;
    let begin = now() + WARM_UP_TIME;
    let sum: io::Result<f64> = scope(|scope| {
        let start = |(number, connection)| {
            scope.spawn(move || {
                // Callers that begin together would share one log entry, as real ones do not.
                sleep(round_trip * number / caller_count);
                let key = format!("key-{}", number % key_count);
                call(connection, &key, begin..begin + MEASURING_TIME)
            })
        };
        let threads: Vec<_> = (0..caller_count).zip(connections).map(start).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic")).sum()
    });
    sum.map_err(|error| format!("round trip {round_trip:?}: {error}"))
}

/// Acquires and releases the key without a pause. Returns the rate of the pairs in `measured`.
fn call(mut leader: Connection, key: &str, measured: Range<Instant>) -> io::Result<f64> {
    let (mut count, mut time) = (0_u32, Duration::ZERO);
    while now() < measured.end || count == 0 {
        let begun = now();
        let token = match leader.acquire(key, PATIENCE_SECONDS, PATIENCE_SECONDS)? {
            Answer::Granted(token) => token,
            other => return Err(io::Error::other(format!("an acquire was answered {other:?}"))),
        };
        match leader.release(key, token)? {
            Answer::Released => {}
            other => return Err(io::Error::other(format!("a release was answered {other:?}"))),
        }
        if begun >= measured.start {
            count += 1;
            time += begun.elapsed();
        }
    }
    Ok(f64::from(count) / time.as_secs_f64())
}
