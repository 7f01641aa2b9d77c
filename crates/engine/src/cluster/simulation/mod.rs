//! Simulates whole clusters with clients in virtual time, under random faults from a seed. `SEED=n`
//! replays one seed, `TIMELINE=1` prints what happens in it, and `COUNT=n` runs many seeds.
//! With `MARKS=1`, the seeds must also reach the marks in rare branches. `cargo xtask sim` sets
//! these variables.

mod checks;
mod faults;
mod scenarios;
mod single;
mod timeline;
mod world;

use crate::marks::reached::{self, BY_SEEDS, Mark};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Mutex;
use ticketing_test_models::seeds;
use world::Simulation;

/// Duration of the faults, in microseconds.
const FAULTY_MICROSECONDS: u64 = 10_000_000;

/// How many seeds run unless `COUNT` is set.
const SEED_COUNT: u64 = 10;

fn run_seeds(simulate: impl Fn(u64) + Sync) {
    if let Some(seed) = seeds::find_failure(SEED_COUNT, simulate) {
        panic!("seed {seed} failed; `cargo xtask sim --seed {seed}` prints its timeline");
    }
}

fn run(seed: u64) {
    let slot_count = if seed.is_multiple_of(4) { 5 } else { 3 };
    let mut simulation = Simulation::new(seed, slot_count);
    let first = if seed.is_multiple_of(2) { 2_500_000 } else { 30_000 + seed * 7_919 % 700_000 };
    simulation.choose_conditions();
    // All nodes have state directories, all but one, or none.
    match seed % 5 {
        0..3 => simulation.keep_directories(0..slot_count),
        3 => simulation.keep_directories((0..slot_count).filter(|slot| *slot != seed as u8 % 3)),
        _ => {}
    }
    simulation.print_timeline();

    if seed % 11 < 3 {
        simulation.run_with_operator(first, FAULTY_MICROSECONDS);
    } else if seed % 11 == 3 {
        simulation.run_with_freezes();
    } else {
        simulation.run_with_faults(first, FAULTY_MICROSECONDS);
    }
    simulation.heal_and_check();
    simulation.fill_memory();
    if seed.is_multiple_of(7) {
        simulation.end_identity();
        if seed.is_multiple_of(25) {
            simulation.permit(0..slot_count, 0);
            simulation.begins_again();
        }
    }
    simulation.print_trace();
}

/// Prints how many seeds have reached each mark, and fails if they have missed one.
fn check_marks(seed_counts: &BTreeMap<Mark, u64>) {
    for (mark, count) in seed_counts {
        // The test harness would discard the output of `println!`.
        writeln!(io::stdout(), "mark {mark:?} {count}").expect("standard output is open");
    }

    let missed: Vec<_> = BY_SEEDS.iter().filter(|mark| !seed_counts.contains_key(mark)).collect();
    assert!(missed.is_empty(), "no seed has reached {missed:?}; add a fault or a scenario");
}

#[test]
fn seeds_keep_every_invariant() {
    let seed_counts = Mutex::new(BTreeMap::new());
    run_seeds(|seed| {
        run(seed);
        let mut seed_counts = seed_counts.lock().expect("no panic while it is held");
        for mark in reached::take() {
            *seed_counts.entry(mark).or_default() += 1;
        }
    });

    if std::env::var_os("MARKS").is_some() {
        check_marks(&seed_counts.into_inner().expect("no panic while it was held"));
    }
}

#[test]
fn a_seed_replays_exactly() {
    let trace = |seed| {
        let mut simulation = Simulation::new(seed, 3);
        simulation.choose_conditions();
        simulation.keep_directories(0..3);
        simulation.run_with_faults(2_500_000, 4_000_000);
        simulation.trace()
    };
    assert_eq!(trace(3), trace(3));
    assert_ne!(trace(3), trace(4));
}
