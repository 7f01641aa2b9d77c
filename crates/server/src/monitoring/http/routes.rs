//! Routes HTTP requests to their responses. All routes are read-only.

use super::history::History;
use super::hot_keys::Search;
use super::live;
use super::observer::{Observation, Observer};
use super::page::Page;
use crate::credentials::CredentialStatus;
use crate::driver::Shared;
use crate::limits::{LIVENESS_TIME_MAX, PAGE_SAMPLE_PAUSE};
use hyper::header::{self, HeaderValue};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{Method, StatusCode, Version};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Headers which show that a request has passed through a proxy.
const PROXY_HEADERS: [&str; 5] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-real-ip"];

type Response = hyper::Response<String>;

/// The state that all HTTP handlers share.
pub(super) struct Site {
    observer: Observer,
    search: Search,
    history: Mutex<History>,
    page: Page,
}

impl Site {
    /// Must be called within the runtime of the I/O threads.
    pub(super) fn new(shared: &Arc<Shared>, credentials: Arc<CredentialStatus>) -> Self {
        Self {
            observer: Observer::start(Arc::clone(shared), credentials),
            search: Search::start(Arc::clone(shared)),
            history: Mutex::default(),
            page: Page::new(),
        }
    }

    /// Samples the status for ever, so that the live page can show what happened before it was
    /// opened.
    pub(super) async fn record_history(&self) {
        loop {
            if let Some(observation) = self.observer.observe().await {
                self.history().record(&observation.status);
            }
            tokio::time::sleep(PAGE_SAMPLE_PAUSE).await;
        }
    }

    pub(super) async fn respond(&self, request: &Parts, peer: SocketAddr) -> Response {
        if !matches!(request.method, Method::GET | Method::HEAD) {
            let mut response = text(StatusCode::METHOD_NOT_ALLOWED, "use GET or HEAD");
            response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
            return response;
        }
        match request.uri.path() {
            "/" => self.page(),
            "/live.json" => self.live(is_local(peer, request)).await,
            "/livez" => self.observed(|_| text(StatusCode::OK, "alive")).await,
            "/metrics" => self.observed(metrics).await,
            "/readyz" => self.observed(readiness).await,
            _ => text(StatusCode::NOT_FOUND, "no such path; use /, /metrics, /livez or /readyz"),
        }
    }

    fn page(&self) -> Response {
        let mut response = document("text/html; charset=utf-8", self.page.document.clone());
        response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, self.page.policy.clone());
        response
    }

    async fn live(&self, shows_names: bool) -> Response {
        let keys = self.search.result().await;
        self.observed(|Observation { status, .. }| {
            document("application/json", live::json(status, &self.history(), keys, shows_names))
        })
        .await
    }

    async fn observed(&self, respond: impl FnOnce(&Observation) -> Response) -> Response {
        let Some(observation) = self.observer.observe().await else {
            let reason = format!(
                "the threads that serve locks have not responded for {} s; check the CPU load, or \
                 restart the server",
                LIVENESS_TIME_MAX.as_secs()
            );
            return text(StatusCode::SERVICE_UNAVAILABLE, &reason);
        };
        respond(&observation)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn metrics(observation: &Observation) -> Response {
    document(prometheus::TEXT_FORMAT, observation.metrics().to_owned())
}

fn readiness(observation: &Observation) -> Response {
    match observation.status.waiting_for() {
        None => text(StatusCode::OK, "ready"),
        Some(reason) => {
            text(StatusCode::SERVICE_UNAVAILABLE, &format!("not ready\nwaiting_for {reason}"))
        }
    }
}

/// Whether a request appears to originate on this machine. A loopback peer address isn't enough:
/// the peer may be a local proxy, or a browser showing a foreign page whose host name now resolves
/// to loopback (DNS rebinding).
fn is_local(peer: SocketAddr, request: &Parts) -> bool {
    let headers = &request.headers;
    let is_loopback = |address: IpAddr| address.to_canonical().is_loopback();
    let named = headers.get(header::HOST).and_then(|host| Authority::try_from(host.as_ref()).ok());
    let names_loopback = named.is_some_and(|named| {
        let host = named.host().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(is_loopback)
    });
    // nginx adds no proxy header by default. Before 1.29.7 it uses HTTP/1.0, which no browser does.
    let has_proxy = request.version < Version::HTTP_11
        || PROXY_HEADERS.iter().any(|name| headers.contains_key(*name));
    is_loopback(peer.ip()) && names_loopback && !has_proxy
}

fn text(status: StatusCode, text: &str) -> Response {
    let mut response = document("text/plain; charset=utf-8", format!("{text}\n"));
    *response.status_mut() = status;
    response
}

fn document(content_type: &'static str, body: String) -> Response {
    let mut response = Response::new(body);
    for (name, value) in [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_local_with(peer: &str, headers: &[(&'static str, &'static str)]) -> bool {
        let (mut request, ()) = hyper::Request::new(()).into_parts();
        for (name, value) in headers {
            request.headers.insert(*name, HeaderValue::from_static(value));
        }
        is_local(peer.parse().expect("an address"), &request)
    }

    #[test]
    fn a_local_request_comes_from_loopback_and_names_it() {
        for host in ["localhost", "LOCALHOST:1", "127.0.0.1:9225", "[::1]:9225"] {
            assert!(is_local_with("[::1]:1", &[("host", host)]), "{host}");
            assert!(!is_local_with("192.0.2.1:1", &[("host", host)]), "{host}");
            assert!(!is_local_with("[::1]:1", &[("host", host), ("x-forwarded-for", "::2")]));
        }
        for host in ["", "locks.example", "127.0.0.1.example", "localhost.example", "192.0.2.1"] {
            assert!(!is_local_with("127.0.0.1:1", &[("host", host)]), "{host}");
        }
        assert!(!is_local_with("127.0.0.1:1", &[]));
    }
}
