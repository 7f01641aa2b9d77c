//! The values that nodes exchange to compare their settings. Only the server crate interprets them.

/// The settings of this node and its peers, encoded as one number per setting.
#[derive(Clone, Debug, Default)]
pub struct ComparedSettings {
    pub own: Vec<u32>,
    /// The values that each peer last reported, indexed by slot. Empty for this node, for peers
    /// without a link, and for releases that don't report their settings.
    pub others: Vec<Vec<u32>>,
    /// Whether each setting affects clients, in the same order as `own`.
    pub client_facing: Vec<bool>,
}

impl ComparedSettings {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self { others: vec![Vec::new(); usize::from(slot_count)], ..Self::default() }
    }

    /// Whether the peer in `slot` has reported a value that differs from this node's for any
    /// setting that affects clients.
    pub(crate) fn differs_for_clients(&self, slot: u8) -> bool {
        let mut pairs =
            self.own.iter().zip(&self.others[usize::from(slot)]).zip(&self.client_facing);
        pairs.any(|((own, other), is_client_facing)| own != other && *is_client_facing)
    }

    pub(crate) fn record(&mut self, slot: u8, numbers: &[u32]) {
        numbers.clone_into(&mut self.others[usize::from(slot)]);
    }
}
