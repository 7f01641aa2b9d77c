//! The `ticketing-server` binary.

use std::process::ExitCode;
use ticketing_server::CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

fn main() -> ExitCode {
    ticketing_server::main()
}
