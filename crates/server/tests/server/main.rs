//! Tests of the server through its sockets and its command line.

mod certificate;
mod process;
mod sockets;
mod support;
