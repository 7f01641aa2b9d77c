//! The state directories that released clusters have written (`compatibility/state`).

use super::rig::{Cluster, NODE_COUNT};
use crate::process::released::Fixture;

/// A cluster with the identity of a fixture and copies of its directories, on other addresses.
struct Released {
    fixture: Fixture,
    cluster: Cluster,
}

impl Released {
    fn new(commit: &str, name: &str) -> Self {
        let (fixture, mut cluster) = (Fixture::read(commit, name), Cluster::new());
        base16ct::lower::decode(
            &fixture.identity["fingerprint"],
            &mut cluster.identity.fingerprint,
        )
        .expect("a fingerprint");
        (0..NODE_COUNT).for_each(|slot| fixture.copy(slot, &cluster.directory(slot)));
        Self { fixture, cluster }
    }

    fn start(&mut self, slot: usize) {
        let directory = self.cluster.directory(slot);
        let settings = [
            ("TICKETING_STATE_DIR", directory.to_str().expect("text")),
            ("TICKETING_CLUSTER_ID", &self.fixture.identity["TICKETING_CLUSTER_ID"]),
        ];
        self.cluster.start(slot, &settings);
    }

    fn start_all(&mut self) {
        (0..NODE_COUNT).for_each(|slot| self.start(slot));
    }
}

/// The first release left neither locks nor tokens, so its identity cannot go on by itself.
#[test]
fn nodes_of_the_first_release_start_and_say_that_they_have_no_locks() {
    for name in ["cluster-stopped", "cluster-killed", "cluster-stopped-after-restarts"] {
        let mut released = Released::new("37c7201", name);
        released.start_all();
        (0..NODE_COUNT).for_each(|slot| released.cluster.waits_for(slot, &["cluster new"]));
    }
}
