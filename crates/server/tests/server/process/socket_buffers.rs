//! How much input a connection can leave in the kernel, where it counts against a container's
//! memory limit.

use super::rig::Server;
use crate::support::{Client, connect, eventually, handshake, read_hello};
use socket2::SockRef;
use std::io::{Read, Write};
use std::time::Duration;
use ticketing_server::limits::{SOCKET_BUFFER_SIZE_BYTES_MIN, STRANGER_INPUT_SIZE_BYTES_MAX};
use ticketing_wire_codec::VERDICT_REFUSED;

/// Returns how many bytes the client can send while the server isn't reading.
fn room_bytes(client: &Client) -> usize {
    let mut socket = client.socket();
    SockRef::from(socket).set_send_buffer_size(8_192).expect("an option");
    socket.set_write_timeout(Some(Duration::from_millis(500))).expect("an option");
    (0..1_000).map_while(|_| socket.write(&[7; 4_096]).ok()).sum()
}

#[test]
fn new_connections_get_small_buffers_only_while_many_are_open() {
    // Linux doubles the buffer's size, and the client's own buffer takes some bytes too.
    let is_small = |client: &Client| room_bytes(client) < 3 * SOCKET_BUFFER_SIZE_BYTES_MIN;
    let server = Server::start(&["--memory-limit", "512M"]);
    let clients: Vec<_> = (0..140).map(|_| Client::open(server.address())).collect();
    server.while_stopped(|| {
        assert!(!is_small(&clients[100]));
        assert!(is_small(&clients[139]));
    });

    drop(clients);
    eventually("the buffers are large again", || {
        let client = Client::open(server.address());
        server.while_stopped(|| !is_small(&client))
    });
}

#[test]
fn a_wrong_proof_does_not_lift_the_limit_on_input() {
    let server = Server::start(&["--token", "a-token-of-this-test"]);
    let mut stranger = connect(server.address());
    assert_eq!(handshake(&mut stranger, None).expect("a verdict"), VERDICT_REFUSED);

    // A server that read all this input would close the connection without a reset.
    let input = [7; 2 * STRANGER_INPUT_SIZE_BYTES_MAX as usize];
    if stranger.write_all(&input).is_ok() {
        eventually("the connection is reset", || stranger.peer_addr().is_err());
    }
}

#[test]
fn urgent_data_does_not_make_a_handshake_stop_reading() {
    let server = Server::start(&["--token", "a-token-of-this-test"]);
    let mut stranger = connect(server.address());
    stranger.set_nodelay(true).expect("an option");
    read_hello(&mut stranger).expect("a hello");
    // Once the server has greeted another connection, it is waiting for the stranger's proof.
    read_hello(&mut connect(server.address())).expect("a hello");

    server.while_stopped(|| {
        SockRef::from(&stranger).send_out_of_band(&[7; 2]).expect("sent");
        stranger.write_all(&[7; 100]).expect("sent");
    });

    let mut verdict = [7];
    stranger.read_exact(&mut verdict).expect("a verdict");
    assert_eq!(verdict, [VERDICT_REFUSED]);
}
