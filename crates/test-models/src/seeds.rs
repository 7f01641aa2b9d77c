//! Runs a simulation with many seeds, or with the one in `SEED`.

use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// Progress is shown after this many seeds.
const SEEDS_PER_REPORT: u64 = 250;

/// Runs the first `count` seeds on all processors. `COUNT` overrides the number of seeds, and
/// `RUST_TEST_THREADS` that of the threads.
pub fn run(count: u64, simulate: impl Fn(u64) + Sync) {
    if let Some(seed) = find_failure(count, simulate) {
        panic!("seed {seed} failed; SEED={seed} replays it");
    }
}

/// Like [`run`], but returns a seed that has failed. The panic of the seed in `SEED` isn't caught.
pub fn find_failure(count: u64, simulate: impl Fn(u64) + Sync) -> Option<u64> {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    if let Some(seed) = number("SEED") {
        simulate(seed);
        return None;
    }
    let count = number("COUNT").unwrap_or(count);
    let (next, failed) = (AtomicU64::new(0), Mutex::new(None));
    let simulate_all = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= count {
                return;
            }
            if seed > 0 && seed.is_multiple_of(SEEDS_PER_REPORT) {
                // The test harness would keep the output of `eprintln!` until the end.
                let _ = writeln!(std::io::stderr(), "seed {seed} of {count}");
            }
            if catch_unwind(AssertUnwindSafe(|| simulate(seed))).is_err() {
                // The other threads stop after their current seed.
                next.store(count, Ordering::Relaxed);
                *failed.lock().expect("no panic while it is held") = Some(seed);
            }
        }
    };
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..number("RUST_TEST_THREADS").unwrap_or(processors as u64) {
            scope.spawn(simulate_all);
        }
    });
    failed.into_inner().expect("no panic while it was held")
}
