//! Directed tests. Each brings about a situation that random faults would rarely reach.

mod admission;
mod bad_leaders;
mod capacity;
mod dead_machines;
mod divergence;
mod drain_orders;
mod drains;
mod epochs;
mod exports;
mod far;
mod frozen;
mod frozen_waiters;
mod full_disks;
mod hand_over;
mod holds;
mod latency;
mod line;
mod lost_majority;
mod orphans;
mod pipelining;
mod power_cuts;
mod requests;
mod rights;
mod slow_disks;
mod stops;
mod withdrawals;
