//! HTTP connections. Each carries a single request, so the limits on the number, rate and duration
//! of connections also bound the work spent on requests.

use super::routes::Site;
use crate::limits::{
    ACCEPT_PAUSE, HTTP_ACCEPT_PAUSE, HTTP_CLOSE_PAUSE, HTTP_CONNECTION_COUNT_MAX,
    HTTP_HEAD_SIZE_BYTES_MAX, HTTP_TIME_MAX,
};
use crate::log_targets;
use crate::network::transport::unauthenticated::{Displaced, Place, UnauthenticatedConnections};
use hyper::Request;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use socket2::SockRef;
use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::sleep;
use tracing::debug;

/// Accepts connections for ever. At the connection limit, the source address with the most
/// connections loses one.
pub(super) async fn accept(listener: TcpListener, site: &Arc<Site>) {
    let connections = UnauthenticatedConnections::new(HTTP_CONNECTION_COUNT_MAX, HTTP_TIME_MAX);
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                if let Some((place, displaced)) = connections.enter(peer.into()) {
                    tokio::spawn(serve(stream, peer, place, displaced, Arc::clone(site)));
                }
            }
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
            Err(error) => {
                // Only log at debug level, because the client listener warns about the same errors.
                debug!(
                    target: log_targets::HTTP_CONNECTIONS,
                    %error,
                    "cannot accept HTTP connections; trying again"
                );
                sleep(ACCEPT_PAUSE).await;
            }
        }
        sleep(HTTP_ACCEPT_PAUSE).await;
    }
}

async fn serve(
    mut stream: TcpStream,
    peer: SocketAddr,
    place: Place,
    displaced: Displaced,
    site: Arc<Site>,
) {
    let place = &Mutex::new(place);
    let site = &site;
    let respond = service_fn(move |request: Request<_>| async move {
        let (head, _) = request.into_parts();
        let response = place.lock().await.wait_for_server(site.respond(&head, peer)).await;
        // A new status wakes many requests at once. Yield between their responses, in case an I/O
        // thread is waiting for this CPU.
        std::thread::yield_now();
        Ok::<_, Infallible>(response)
    });

    let exchange = async {
        let _ = stream.set_nodelay(true);
        let connection = http1::Builder::new()
            .keep_alive(false)
            .half_close(true)
            .max_buf_size(HTTP_HEAD_SIZE_BYTES_MAX)
            .serve_connection(TokioIo::new(&mut stream), respond);
        if let Err(error) = connection.await {
            debug!(target: log_targets::HTTP_CONNECTIONS, %peer, %error, "HTTP connection ended");
        }

        // The response occupies kernel memory until the peer has received it, so the connection
        // counts towards the limit until it is closed in both directions.
        let _ = stream.read_u8().await;
        while stream.peer_addr().is_ok() {
            sleep(HTTP_CLOSE_PAUSE).await;
        }
    };

    tokio::select! {
        () = exchange => return,
        () = sleep(HTTP_TIME_MAX) => {}
        _ = displaced => {}
    }

    // Reset the connection, so that the kernel frees any unsent response immediately.
    let _ = SockRef::from(&stream).set_linger(Some(Duration::ZERO));
}
