//! Carries the numbers by which nodes compare their settings. The server gives them their meaning.

/// The numbers of this node, and those that the others have reported last.
#[derive(Clone, Debug, Default)]
pub struct ComparedSettings {
    pub own: Vec<u32>,
    /// By slot. Empty for this node, for one without a link, and for one of an earlier release.
    pub others: Vec<Vec<u32>>,
    /// For each position, whether its setting makes a difference to clients.
    pub client_facing: Vec<bool>,
}

impl ComparedSettings {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self { others: vec![Vec::new(); usize::from(slot_count)], ..Self::default() }
    }

    /// Whether clients would be treated differently if that slot led, as far as this node knows.
    pub(crate) fn differs_for_clients(&self, slot: u8) -> bool {
        let mut pairs =
            self.own.iter().zip(&self.others[usize::from(slot)]).zip(&self.client_facing);
        pairs.any(|((own, other), is_client_facing)| own != other && *is_client_facing)
    }

    pub(crate) fn record(&mut self, slot: u8, numbers: &[u32]) {
        numbers.clone_into(&mut self.others[usize::from(slot)]);
    }
}
