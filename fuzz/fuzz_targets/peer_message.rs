//! Sends arbitrary bytes to a node as its peer: hellos, messages and snapshots. The node must not
//! panic, and its own messages must be decodable.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| ticketing_engine::exercise_peer(bytes));
