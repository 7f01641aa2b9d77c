//! Carries the numbers by which nodes compare their settings. The server gives them their meaning.

/// The numbers of this node, and those that the others have reported last.
#[derive(Clone, Debug, Default)]
pub struct ComparedSettings {
    pub own: Vec<u32>,
    /// By slot. Empty for this node, for one without a link, and for one of an earlier release.
    pub others: Vec<Vec<u32>>,
}

impl ComparedSettings {
    pub(crate) fn new(slot_count: u8) -> Self {
        Self { own: Vec::new(), others: vec![Vec::new(); usize::from(slot_count)] }
    }

    pub(crate) fn note(&mut self, slot: u8, numbers: &[u32]) {
        numbers.clone_into(&mut self.others[usize::from(slot)]);
    }
}
