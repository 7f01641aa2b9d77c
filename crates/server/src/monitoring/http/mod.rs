//! The HTTP listener: metrics, probes and the live page.
//!
//! HTTP runs on its own thread, at low priority where supported. That thread may be preempted for a
//! long time, so it never takes the engine's lock, and asks an I/O thread for data instead.

mod connections;
mod history;
mod hot_keys;
mod live;
mod metrics;
mod observer;
mod page;
mod routes;

use crate::credentials::CredentialStatus;
use crate::driver::Shared;
use crate::limits::{HTTP_BACKLOG, HTTP_RECEIVE_SIZE_BYTES};
use crate::network::transport::listener::{self, ListenError};
use crate::network::transport::runtime::runtime;
use crate::os::system::lower_priority;
use routes::Site;
use socket2::SockRef;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, mpsc};
use std::{io, thread};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

pub(crate) const SETTING: &str = "TICKETING_HTTP_LISTEN";

/// A handle to the running HTTP listener. Dropping it stops the listener.
pub(crate) struct Http {
    pub(crate) address: SocketAddr,
    _running: oneshot::Sender<Infallible>,
}

/// Binds the HTTP listener's socket.
pub(crate) fn bind(address: SocketAddr) -> Result<TcpListener, ListenError> {
    let listener = listener::bind(address).map_err(|error| error.for_setting(SETTING))?;
    // Limit the kernel memory used by connections that are waiting to be accepted. This is best
    // effort, so errors are ignored.
    let _ = SockRef::from(&listener).set_recv_buffer_size(HTTP_RECEIVE_SIZE_BYTES);
    let _ = SockRef::from(&listener).listen(HTTP_BACKLOG);
    Ok(listener)
}

impl Http {
    /// Starts the HTTP thread. Must be called within the I/O threads' runtime.
    pub(crate) fn start(
        listener: TcpListener,
        shared: &Arc<Shared>,
        credentials: Arc<CredentialStatus>,
    ) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let listener = listener.into_std()?;
        let site = Arc::new(Site::new(shared, credentials));
        let (running, ended) = oneshot::channel();
        let (report, started) = mpsc::channel();

        thread::Builder::new().name("http".into()).spawn(move || {
            let serve = async {
                let listener = TcpListener::from_std(listener)?;
                let _ = report.send(Ok(()));
                lower_priority();
                tokio::select! {
                    () = connections::accept(listener, &site) => {}
                    () = site.record_history() => {}
                    _ = ended => {}
                }
                Ok(())
            };
            let _ = report.send(runtime(1).and_then(|runtime| runtime.block_on(serve)));
        })?;

        started.recv().map_err(io::Error::other)??;
        Ok(Self { address, _running: running })
    }
}
