//! The status that a server sends to every connection on its admin socket.

use std::io::{self, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

/// Time limit for the answer. A suspended process does not answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5);

/// Lines of `name value`.
#[derive(Clone, Debug)]
pub struct Status(String);

impl Status {
    /// Asks the server with this admin socket.
    pub fn read(admin_socket: &Path) -> io::Result<Self> {
        let mut stream = UnixStream::connect(admin_socket)?;
        stream.set_read_timeout(Some(ANSWER_TIME_MAX))?;
        // A server need not wait for a request then.
        stream.shutdown(Shutdown::Write)?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(Self(text))
    }

    /// Returns all lines.
    pub fn text(&self) -> &str {
        &self.0
    }

    /// Returns the first value with this name.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
    }

    /// Whether the server can serve clients. In a cluster: whether it is a voter that has caught up
    /// and knows the leader.
    pub fn is_ready(&self) -> bool {
        self.value("ready") == Some("true")
    }

    /// Whether the node is the leader, or a single server that serves.
    pub fn is_leader(&self) -> bool {
        self.is_ready()
            && (self.value("role") == Some("leader") || self.value("mode") == Some("single"))
    }
}

impl From<&str> for Status {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_ready_node_is_the_leader() {
        let status = Status::from("mode cluster\nready true\nrole leader\nleader_slot 0\n");
        assert!(status.is_ready() && status.is_leader());
        assert_eq!(status.value("leader"), None);
        assert_eq!(status.value("leader_slot"), Some("0"));
        assert!(!Status::from("mode cluster\nready false\nrole leader\n").is_leader());
        assert!(!Status::from("mode cluster\nready true\nrole follower\n").is_leader());
    }
}
