//! The values that nodes exchange to compare their settings. Only the server crate interprets them.

/// The settings of this node and its peers, encoded as one number per setting.
#[derive(Clone, Debug, Default)]
pub struct ComparedSettings {
    pub own: Vec<u32>,
    /// The values that each peer last reported, indexed by slot. Empty for this node, for peers
    /// without a link, and for releases that don't report their settings.
    pub others: Vec<Vec<u32>>,
}
