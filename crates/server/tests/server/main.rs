//! Tests of the server through its sockets and its command line.

mod certificate;
mod first_release;
mod process;
mod public_paths;
mod sockets;
mod support;
