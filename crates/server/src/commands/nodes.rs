//! Asks all nodes of a cluster for their status at once, so that one that hangs delays no other.

use crate::commands::admin_client::AdminClient;
use std::sync::mpsc;
use std::thread;
use ticketing_client::operator::Endpoint;

/// The nodes in a URL.
pub(crate) struct Nodes(Vec<Endpoint>);

/// What one node has answered.
pub(crate) struct NodeAnswer {
    /// Its position in the URL.
    position: usize,
    pub(crate) address: String,
    /// The lines of its status, or the reason why there are none, which begins with the address.
    pub(crate) status: Result<String, String>,
}

impl NodeAnswer {
    /// The rest of the first line that begins with this word.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        let mut lines = self.status.as_ref().ok()?.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
    }

    pub(crate) fn is(&self, name: &str) -> bool {
        self.value(name) == Some("true")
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

    /// The leader, which alone knows the names of holders. If that cannot be asked, a node that is
    /// ready, or else the one whose locks are the newest.
    ///
    /// # Errors
    /// If no node answers.
    pub(crate) fn choose(&self) -> Result<AdminClient, String> {
        let best = self.ask_until(NodeAnswer::is_serving)?.into_iter().max_by_key(|node| {
            let applied = node.value("applied").and_then(|index| index.parse::<u64>().ok());
            (node.is_serving(), node.is("ready"), applied, node.status.is_ok())
        });
        Ok(AdminClient::Remote(self.0[best.expect("one has answered").position].clone()))
    }

    fn ask_until(&self, suffices: fn(&NodeAnswer) -> bool) -> Result<Vec<NodeAnswer>, String> {
        let (sender, arriving) = mpsc::channel();
        for (position, endpoint) in self.0.iter().cloned().enumerate() {
            let (sender, address) = (sender.clone(), endpoint.address());
            let ask = move || {
                let status = AdminClient::Remote(endpoint).status();
                drop(sender.send(NodeAnswer { position, address, status }));
            };
            thread::Builder::new().spawn(ask).map_err(|error| {
                format!("cannot start a thread: {error}; raise the limit of processes")
            })?;
        }
        drop(sender);
        let mut answers = Vec::new();
        while !answers.last().is_some_and(suffices)
            && let Ok(answer) = arriving.recv()
        {
            answers.push(answer);
        }
        answers.sort_by_key(|answer| answer.position);
        match answers.iter().map(|it| it.status.clone().err()).collect::<Option<Vec<_>>>() {
            Some(reasons) => Err(format!("no node could be asked:\n{}", reasons.join("\n"))),
            None => Ok(answers),
        }
    }
}
