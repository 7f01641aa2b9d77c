//! Opens a node's state directory whose marker, snapshot or log has arbitrary content. Neither the
//! reader nor the log that it restores may panic.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| ticketing_engine::exercise_directory(bytes));
