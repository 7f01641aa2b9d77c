//! A server that runs on a thread of the test.

use crate::support::{PATIENCE, eventually};
use clap::Parser;
use std::net::SocketAddr;
use std::thread::JoinHandle;
use ticketing_engine::requests::Counters;
use ticketing_server::Settings;
use ticketing_server::{Server, runtime};
use tokio::sync::oneshot;

/// A running server. Dropping it stops the server.
pub(crate) struct Rig {
    pub(crate) address: SocketAddr,
    counters: Box<dyn Fn() -> Counters + Send>,
    /// Has tokens and certificates read again.
    pub(crate) reload: Box<dyn Fn() + Send>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Rig {
    /// Starts a server on a free port, with two I/O threads unless the arguments say otherwise.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        let program = ["ticketing-server", "--listen", "127.0.0.1:0"];
        let settings = Settings::parse_from([&program, arguments].concat());
        let thread_count = settings.threads.unwrap_or(2) as usize;
        let (stop, stopped) = oneshot::channel::<()>();
        let (started, running) = std::sync::mpsc::channel();
        let thread = std::thread::spawn(move || {
            runtime(thread_count).expect("a runtime").block_on(async {
                let server = Server::bind(&settings).expect("the server starts");
                let handles = (server.addresses()[0], server.counters(), server.reload());
                started.send(handles).expect("the test waits");
                server.serve(async { stopped.await.unwrap_or(()) }).await;
            });
        });
        let (address, counters, reload) =
            running.recv_timeout(PATIENCE).expect("the server starts");
        Self {
            address,
            counters: Box::new(counters),
            reload: Box::new(reload),
            stop: Some(stop),
            thread: Some(thread),
        }
    }

    pub(crate) fn counters(&self) -> Counters {
        (self.counters)()
    }

    /// Waits until there are no sessions and no waiting requests.
    pub(crate) fn expect_empty(&self) {
        eventually("all sessions closed", || {
            let Counters { sessions, in_flight, .. } = self.counters();
            (sessions, in_flight) == (0, 0)
        });
    }

    pub(crate) fn stop(&mut self) {
        // Sending fails only if the server has panicked, which the join reports.
        self.stop.take().map(|stop| stop.send(()));
        if let Some(thread) = self.thread.take() {
            assert!(thread.join().is_ok() || std::thread::panicking(), "the server panicked");
        }
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        self.stop();
    }
}
