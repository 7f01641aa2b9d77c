//! Asks all cluster nodes for their status in parallel, so that a hung node can't delay the rest.

use super::AdminClient;
use super::status_text::StatusText;
use std::collections::BTreeMap;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;
use ticketing_client::operator::Endpoint;

/// How often to poll a remote server. Each request costs the server a handshake.
pub(crate) const REMOTE_POLL: Duration = Duration::from_millis(500);

/// The cluster nodes that `--url` lists.
pub(crate) struct Nodes(Vec<Endpoint>);

/// One node's answer to a status request.
pub(crate) struct NodeAnswer {
    /// The node's index among the URL's addresses.
    position: usize,
    pub(crate) address: String,
    /// The node's status text, or an error message that starts with the node's address.
    pub(crate) status: Result<StatusText, String>,
}

impl NodeAnswer {
    /// The value of the first `name value` status line with this name.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.status.as_ref().ok()?.value(name)
    }

    pub(crate) fn is(&self, name: &str) -> bool {
        self.status.as_ref().is_ok_and(|status| status.is(name))
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.value("role") == Some("leader") && self.is("ready")
    }
}

impl Nodes {
    pub(crate) const fn new(endpoints: Vec<Endpoint>) -> Self {
        Self(endpoints)
    }

    /// The answers of all nodes, in the order of the URL.
    ///
    /// # Errors
    /// If no node answers.
    pub(crate) fn statuses(&self) -> Result<Vec<NodeAnswer>, String> {
        self.ask_until(|_| false)
    }

    /// Chooses the node to ask about locks. Prefers a ready leader, because followers may lack
    /// client names, then any ready node, then the node that has applied the most log entries.
    /// Also returns warnings for the operator if no leader is ready.
    ///
    /// # Errors
    /// If no node answers.
    pub(crate) fn choose(&self) -> Result<(AdminClient, Vec<String>), String> {
        let answers = self.ask_until(NodeAnswer::is_serving)?;
        let best = answers.iter().max_by_key(|node| {
            let applied = node.value("applied").and_then(|index| index.parse::<u64>().ok());
            (node.is_serving(), node.is("ready"), applied, node.status.is_ok())
        });
        let best = best.expect("one has answered");

        let mut warnings = Vec::new();
        if !best.is_serving() {
            warnings = failures(&answers);
            warnings.push(format!("no leader is ready, so asking {} instead", best.address));
        }
        Ok((AdminClient::Remote(self.0[best.position].clone()), warnings))
    }

    /// Polls all nodes until an answer satisfies `suffices` or every node has answered or failed,
    /// and returns the latest answers. While one node hangs, the others are polled again, because
    /// they may elect a new leader in the meantime.
    fn ask_until(&self, suffices: fn(&NodeAnswer) -> bool) -> Result<Vec<NodeAnswer>, String> {
        let (sender, arriving) = mpsc::channel();
        for (position, endpoint) in self.0.iter().cloned().enumerate() {
            let sender = sender.clone();
            let ask = move || keep_asking(position, endpoint, &sender);
            thread::Builder::new().spawn(ask).map_err(|error| {
                format!("cannot start a thread: {error}; raise the process limit")
            })?;
        }
        drop(sender);

        let mut newest = BTreeMap::new();
        for answer in arriving {
            newest.insert(answer.position, answer);
            if newest.len() == self.0.len() || newest.values().any(suffices) {
                break;
            }
        }

        let answers: Vec<_> = newest.into_values().collect();
        match answers.iter().any(|answer| answer.status.is_ok()) {
            true => Ok(answers),
            false => Err(format!(
                "cannot get the status of any node:\n{}",
                failures(&answers).join("\n")
            )),
        }
    }
}

/// Polls one node for its status, until a request fails or the receiver of `answers` is dropped.
fn keep_asking(position: usize, endpoint: Endpoint, answers: &mpsc::Sender<NodeAnswer>) {
    let address = endpoint.address();
    let node = AdminClient::Remote(endpoint);
    loop {
        let answer = NodeAnswer { position, address: address.clone(), status: node.status() };
        let has_failed = answer.status.is_err();
        if answers.send(answer).is_err() || has_failed {
            return;
        }
        thread::sleep(REMOTE_POLL);
    }
}

fn failures(answers: &[NodeAnswer]) -> Vec<String> {
    answers.iter().filter_map(|answer| answer.status.clone().err()).collect()
}
