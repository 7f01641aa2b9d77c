//! Tests of the server through its sockets and its command line.

mod certificate;
mod process;
mod public_paths;
mod sockets;
mod support;
