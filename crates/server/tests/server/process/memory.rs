//! The memory that connections and keys take. Guarantees `bounded-input` and `bounded-memory`.

use super::rig::{NAMED_PROGRAM, PROGRAM, Server};
use crate::certificate::Certificate;
use crate::support::{
    Client, acquire, connect, eventually, handshake, many_connections, now, read_hello, release,
};
use rustls::version::TLS13;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use ticketing_server::limits::{
    HANDSHAKE_TIME_MAX, MEMORY_PAUSE, MEMORY_PAUSE_MIN, STRANGER_INPUT_SIZE_BYTES_MAX,
};
use ticketing_test_servers::Status;
use ticketing_wire_codec::{Reply, ReplyRules, Token, VERDICT_ACCEPTED};

const MEGABYTE: u64 = 1_000_000;
/// The resident code of a development build is over 10 MB larger than that of the published server.
const UNOPTIMISED_CODE_ALLOWANCE_MEGABYTES: u64 = 10;

/// The bytes that the server under test may have, if the published one may have so many megabytes.
fn budget(megabytes: u64) -> u64 {
    let is_own_build = PROGRAM.as_ref() == env!("CARGO_BIN_EXE_ticketing-server");
    let is_unoptimised = cfg!(debug_assertions) && is_own_build;
    (megabytes + if is_unoptimised { UNOPTIMISED_CODE_ALLOWANCE_MEGABYTES } else { 0 }) * MEGABYTE
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn ten_thousand_unauthenticated_connections_cost_little_memory() {
    let _many_connections = many_connections();
    let server = Server::start(&[]);
    let mut friend = Client::open(server.address());
    let token = friend.take(1, "k", 250);
    let mut strangers: Vec<TcpStream> = Vec::new();
    for count in 0..10_000 {
        strangers.push(connect(server.address()));
        if count % 1_000 == 999 {
            // New clients can still authenticate.
            let mut newcomer = Client::open(server.address());
            newcomer.take(1, &format!("k{count}"), 60);
        }
    }
    let resident = server.resident_bytes();
    assert!(resident < budget(25), "{resident} bytes with 10,000 connections");
    friend.send(&release(2, token, "k"));
    assert!(matches!(friend.receive(), Reply::Released { .. }));
    drop(strangers);
    server.stop();
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn half_begun_tls_handshakes_cost_little_memory() {
    let _many_connections = many_connections();
    let certificate = Certificate::new();
    let server = Server::start(&certificate.arguments().each_ref().map(String::as_str));
    let empty = server.resident_bytes();

    // A first message of 64 KB that never ends, in records of 16 KB.
    let record = [&[22, 3, 1, 0x40, 0][..], &[1, 0, 0xff, 0xff], &[0; 0x4000 - 4]].concat();
    let next = [&[22, 3, 1, 0x40, 0][..], &[0; 0x4000]].concat();
    let hello = [&record[..], &next, &next, &next[..0x3000]].concat();
    // The same within one record, and a record that is never complete.
    let short = [&[22, 3, 1, 0x0f, 0xfc][..], &[1, 0, 0xff, 0xff], &[0; 0x0ff8]].concat();
    let incomplete = &short[..0x0ff0];
    let mut strangers: Vec<TcpStream> = Vec::new();
    for number in 0..3_000 {
        let mut stranger = connect(server.address());
        stranger.set_nonblocking(true).expect("an option");
        // The server may have closed the connection already.
        let _ = stranger.write_all([&hello, &short, incomplete][number % 3]);
        strangers.push(stranger);
    }

    // Handshakes from one address are served in order, so this waits until all have been read.
    open_tls(&server, &certificate);

    // The TLS states take about 35 MB. Buffering the long messages would add 60 MB to that.
    let growth = server.peak_resident_bytes() - empty;
    assert!(growth < 45 * MEGABYTE, "{growth} more bytes with 3,000 half hellos");
    drop(strangers);
    server.stop();
}

#[test]
fn unauthenticated_connections_do_not_exhaust_descriptors() {
    let server = Server::start(&[]);
    server.limit_files(64);
    let strangers: Vec<TcpStream> = (0..200).map(|_| connect(server.address())).collect();
    let start = now();
    Client::open(server.address()).take(1, "k", 60);
    // Silent connections are aborted to free their descriptors, long before they time out.
    assert!(start.elapsed() < HANDSHAKE_TIME_MAX, "{:?}", start.elapsed());
    drop(strangers);
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn ten_thousand_idle_clients_fit_in_forty_megabytes() {
    let _many_connections = many_connections();
    let server = Server::start(&[]);
    let mut clients: Vec<Client> = (0..10_000).map(|_| Client::open(server.address())).collect();
    // All clients send a request before the first one reads its reply.
    for (number, client) in clients.iter_mut().enumerate() {
        client.send(&acquire(1, 0, 250, &format!("k{number}")));
    }
    for client in &mut clients {
        assert!(matches!(client.receive(), Reply::Granted { .. }));
    }
    let resident = server.resident_bytes();
    assert!(resident < budget(40), "{resident} bytes with 10,000 clients");
    drop(clients);
    server.stop();
}

#[test]
fn memory_of_released_keys_is_reused_and_then_given_back() {
    let server = Server::start(&[]);
    let empty = server.resident_bytes();
    let mut client = Client::open(server.address());
    let count: u64 = 200_000;
    let mut resident = Vec::new();
    for round in 0..4 {
        let mut tokens = Vec::new();
        let key = |number: u64| format!("round-{round}-key-{number:016}");
        for batch in 0..count / 1_000 {
            let numbers = batch * 1_000 + 1..=batch * 1_000 + 1_000;
            let frames: Vec<u8> =
                numbers.clone().flat_map(|n| acquire(n, 0, 250, &key(n))).collect();
            client.send(&frames);
            for _ in numbers {
                let Reply::Granted { token, .. } = client.receive() else { panic!("a grant") };
                tokens.push(token);
            }
        }
        resident.push(server.resident_bytes());
        for (batch, tokens) in (0..).zip(tokens.chunks(1_000)) {
            let first = batch * 1_000 + 1;
            let frames: Vec<u8> =
                (first..).zip(tokens).flat_map(|(n, token)| release(n, *token, &key(n))).collect();
            client.send(&frames);
            for _ in tokens {
                assert!(matches!(client.receive(), Reply::Released { .. }));
            }
        }
    }
    assert!(resident[3] < resident[0] + 2 * MEGABYTE, "grows with each round: {resident:?}");
    assert!(resident[0] < count * 200 + budget(20), "{resident:?}");
    let is_given_back = || server.resident_bytes() < empty + (resident[3] - empty) / 3;
    eventually("the memory goes back", is_given_back);
}

/// Tries each key once. Returns the grants.
fn try_all(client: &mut Client, keys: Vec<String>) -> Vec<(String, Token)> {
    let frames = (1..).zip(&keys).flat_map(|(id, key)| acquire(id, 0, 250, key));
    client.send(&frames.collect::<Vec<_>>());
    let grant = |key| match client.receive() {
        Reply::Granted { token, .. } => Some((key, token)),
        _ => None,
    };
    keys.into_iter().filter_map(grant).collect()
}

/// Acquires keys until the server has no memory for more. Returns the grants.
fn fill(client: &mut Client) -> Vec<(String, Token)> {
    let keys = |batch| (1..=1_000).map(|n| format!("batch-{batch}-key-{n:016}")).collect();
    let batches = (0..).map(|batch: u32| try_all(client, keys(batch)));
    batches.take_while(|grants| !grants.is_empty()).flatten().collect()
}

/// Starts a server with a certificate, little memory and as many keys as that holds.
fn start_full(certificate: &Certificate) -> (Server, Client) {
    let arguments = certificate.arguments();
    let arguments = arguments.each_ref().map(String::as_str);
    let limit = budget(32).to_string();
    let server = Server::start(&[&["--memory-limit", &limit], &arguments[..]].concat());
    let mut holder = open_tls(&server, certificate);
    fill(&mut holder);
    (server, holder)
}

fn open_tls(server: &Server, certificate: &Certificate) -> Client {
    Client::over(certificate.connect(server.address(), &TLS13), None)
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn strangers_do_not_use_up_the_memory_of_a_full_server() {
    let _many_connections = many_connections();
    let certificate = Certificate::new();
    let (server, mut holder) = start_full(&certificate);
    let mut hello = Vec::new();
    let mut recorded = certificate.connect(server.address(), &TLS13);
    recorded.conn.write_tls(&mut hello).expect("a first message");
    // Then a record that is never complete, as long as a stranger may send.
    hello.extend_from_slice(&[20, 3, 3, 0, 1, 1, 23, 3, 3, 0x40, 0]);
    hello.resize(STRANGER_INPUT_SIZE_BYTES_MAX as usize, 0);
    let mut strangers: Vec<_> = (0..1_500).map(|_| connect(server.address())).collect();
    for stranger in &mut strangers {
        // The server may have closed the connection already.
        let _ = stranger.write_all(&hello);
    }
    for stranger in &mut strangers {
        // Until the server has answered or closed.
        let _ = stranger.read(&mut [0]);
    }
    let resident = server.resident_bytes();
    assert!(resident < budget(32), "{resident} bytes");
    holder.send(&acquire(1, 0, 1, "batch-0-key-0000000000000001"));
    assert!(matches!(holder.receive(), Reply::TimedOut { .. }));
}

fn open_tls_if_admitted(server: &Server, certificate: &Certificate) -> Option<Client> {
    let mut stream = certificate.connect(server.address(), &TLS13);
    let verdict = handshake(&mut stream, None).ok()?;
    (verdict == VERDICT_ACCEPTED).then(|| Client::authenticated(stream, ReplyRules::Single))
}

/// Opens TLS connections until the server has no memory for more.
fn open_all(server: &Server, certificate: &Certificate) -> Vec<Client> {
    let open = || {
        let begun = now();
        loop {
            let client = open_tls_if_admitted(server, certificate);
            // One measurement of the memory may still be too low.
            if client.is_some() || begun.elapsed() > 2 * MEMORY_PAUSE {
                return client;
            }
            std::thread::sleep(MEMORY_PAUSE_MIN);
        }
    };
    let clients: Vec<_> = std::iter::from_fn(open).take(2_000).collect();
    assert!((100..2_000).contains(&clients.len()), "{} connections", clients.len());
    clients
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn incomplete_requests_do_not_use_up_the_memory_of_a_full_server() {
    let _many_connections = many_connections();
    let certificate = Certificate::new();
    let (server, mut holder) = start_full(&certificate);
    let mut clients = open_all(&server, &certificate);
    let record = [&[23, 3, 3, 0x40, 0x11][..], &[0; 0x4000]].concat();
    // The server finds them all at once, as after a pause on a busy machine.
    server.while_stopped(|| {
        for client in &clients {
            // The server may have closed the connection already.
            let _ = client.socket().write_all(&record);
        }
    });
    for request in 1..100 {
        holder.send(&acquire(request, 0, 1, "batch-0-key-0000000000000001"));
        assert!(matches!(holder.receive(), Reply::TimedOut { .. }));
    }
    let peak = server.peak_resident_bytes();
    assert!(peak < budget(32), "{peak} bytes");
    // Those that stay are between the others in the heap, which therefore cannot shrink.
    let mut number = 0;
    clients.retain(|_| {
        number += 1;
        number % 10 == 0
    });
    eventually("a new client is admitted", || {
        open_tls_if_admitted(&server, &certificate).is_some()
    });
}

#[test]
fn a_server_without_memory_refuses_keys_and_goes_on() {
    let server = Server::start(&["--memory-limit", "32M"]);
    let mut friend = Client::open(server.address());
    // Keys of the same size as the others share their memory.
    let keys = ["batch-00-key-0000000000000001", "batch-00-key-0000000000000002"];
    let tokens = [(1, keys[0]), (2, keys[1])].map(|(id, key)| friend.take(id, key, 250));
    let count = fill(&mut Client::open(server.address())).len();
    assert!(count > 50_000, "{count} keys");
    let resident = server.resident_bytes();
    assert!(resident < 32 * MEGABYTE, "{resident} bytes");
    // Locks can still be released and acquired, also over new connections. A waiter needs the room
    // of two locks.
    friend.send(&[release(3, tokens[0], keys[0]), release(4, tokens[1], keys[1])].concat());
    for _ in 0..2 {
        assert!(matches!(friend.receive(), Reply::Released { .. }));
    }
    Client::open(server.address()).take(1, "k", 60);
    server.stop();
}

#[test]
fn the_memory_of_short_keys_that_were_released_serves_long_ones() {
    let server = Server::start(&["--memory-limit", "32M"]);
    let mut client = Client::open(server.address());
    let kept = client.take(1, "kept", 250);
    let short = fill(&mut client);
    let full = server.resident_bytes();
    for grants in short.chunks(1_000) {
        let frames = (1..).zip(grants).flat_map(|(id, (key, token))| release(id, *token, key));
        client.send(&frames.collect::<Vec<_>>());
        for _ in grants {
            assert!(matches!(client.receive(), Reply::Released { .. }));
        }
    }
    eventually("the memory is given back", || server.resident_bytes() < full - 5 * MEGABYTE);
    for batch in 0..20 {
        let keys = (0..1_000).map(|number| format!("{batch:064}{number:064}"));
        assert_eq!(try_all(&mut client, keys.collect()).len(), 1_000, "batch {batch}");
    }
    client.send(&release(1, kept, "kept"));
    assert!(matches!(client.receive(), Reply::Released { .. }));
    server.stop();
}

fn megabytes_left(socket: &Path) -> u64 {
    let status = Status::read(socket).expect("it answers");
    status.value("memory_left_for_locks_megabytes").expect("shown").parse().expect("a number")
}

#[test]
fn a_server_with_a_log_shows_the_memory_that_locks_can_get() {
    let home = tempfile::tempdir().expect("a directory");
    let (state, socket) = (home.path().join("state"), home.path().join("admin"));
    let [state, path] = [&state, &socket].map(|path| path.to_str().expect("text"));
    let limit = budget(60).to_string();
    let places = ["--state-dir", state, "--admin-socket", path];
    let server = Server::start(&[&["--durable", "--memory-limit", &limit], &places[..]].concat());
    let mut client = Client::open(server.address());
    client.take(1, "k", 250);
    let empty = megabytes_left(&socket);
    let count = fill(&mut client).len();
    let full = megabytes_left(&socket);
    // The reserve for the log alone is 16 MiB. Some memory may have come back since the refusal.
    assert!(full < empty.min(8), "{empty} MB at first, and {full} MB with {count} keys");
}

#[test]
fn connections_that_have_come_and_gone_leave_their_memory_to_the_locks() {
    let home = tempfile::tempdir().expect("a directory");
    let socket = home.path().join("admin");
    let path = socket.to_str().expect("text");
    let server = Server::start(&["--memory-limit", "64M", "--admin-socket", path]);
    let left = || megabytes_left(&socket);
    let mut history = Vec::new();
    for _ in 0..40 {
        for _ in 0..100 {
            let mut stranger = connect(server.address());
            read_hello(&mut stranger).expect("a hello");
            Client::authenticated(stranger, ReplyRules::Single).reset();
        }
        history.push(left());
    }
    // A measurement may find less, such as more of the program in memory. If it finds more, that
    // was withheld from the locks until then.
    std::thread::sleep(MEMORY_PAUSE);
    history.push(left());
    assert!(history.is_sorted_by(|before, after| before + 1 >= *after), "{history:?}");
}

#[test]
#[ignore = "it needs thousands of open files; .ci/checks/many-connections.sh runs it"]
fn a_crowd_of_tls_clients_that_has_left_leaves_its_memory_to_the_locks() {
    // Only glibc can be asked to return freed memory, and the published server uses musl.
    if NAMED_PROGRAM.is_some() || !cfg!(target_env = "gnu") {
        return;
    }

    let _many_connections = many_connections();
    let home = tempfile::tempdir().expect("a directory");
    let (state, socket) = (home.path().join("state"), home.path().join("admin"));
    let [state, path] = [&state, &socket].map(|path| path.to_str().expect("text"));
    let limit = budget(80).to_string();
    let own = ["--durable", "--memory-limit", &limit, "--state-dir", state, "--admin-socket", path];
    let certificate = Certificate::new();
    let tls = certificate.arguments();
    let server = Server::start(&[&own[..], &tls.each_ref().map(String::as_str)].concat());
    open_tls(&server, &certificate).take(1, "k", 250);
    std::thread::sleep(MEMORY_PAUSE);
    let before = megabytes_left(&socket);

    let mut crowd: Vec<_> = (0..3_000).map(|_| open_tls(&server, &certificate)).collect();
    eventually("the crowd takes the room", || megabytes_left(&socket) < before / 2);

    // The clients that stay are at the top of the heap, which therefore cannot shrink.
    crowd.drain(..2_990).for_each(Client::reset);
    eventually("the room is back", || megabytes_left(&socket) >= before * 4 / 5);

    // Closed connections count as free until the next measurement, so wait for that.
    std::thread::sleep(2 * MEMORY_PAUSE);
    eventually("the room stays", || megabytes_left(&socket) >= before * 4 / 5);
}

#[test]
fn restarts_of_a_full_server_make_no_room_for_more_locks() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().to_str().expect("text");
    let fill_once = |round: u32| {
        // The resident code counts, and differs by about 1 MB between two processes. The table
        // has to be large beside that.
        let server = Server::start(&["--memory-limit", "64M", "--state-dir", path]);
        let mut client = Client::open(server.address());
        let keys = |batch| (0..1_000).map(|n| format!("{round}-{batch:08}-{n:016}")).collect();
        let counts = (0..).map(|batch: u32| try_all(&mut client, keys(batch)).len());
        let count: usize = counts.take_while(|count| *count > 0).sum();
        server.stop();
        count
    };
    let first = fill_once(0);
    let more: usize = (1..5).map(fill_once).sum();
    // A measurement of the memory may allow one more step of growth.
    assert!(more < first / 7, "{first} locks, and then {more} more");
}

#[test]
fn a_limit_that_is_set_while_the_server_runs_is_noticed() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let server = Server::start_logging(&[], log.reopen().expect("ours"));
    server.limit("--data=100000000");
    let is_logged = || std::fs::read_to_string(&log).expect("ours").contains("megabytes=100 ");
    eventually("the new limit is in force", is_logged);
}
