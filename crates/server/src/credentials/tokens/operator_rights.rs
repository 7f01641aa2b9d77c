//! What a named operator may do.

use ticketing_engine::requests::access::rights::Rights;

/// The name of an operator, and what it may do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OperatorRights {
    /// Private, so that these rights can't end up in a client's login.
    keys: Rights,
    may_release: bool,
}

impl OperatorRights {
    pub(crate) fn new(name: &str, may_release: bool, prefixes: &[String]) -> Self {
        Self { keys: Rights::new(name, prefixes.iter().map(String::as_str), None), may_release }
    }

    pub(crate) fn name(&self) -> &str {
        self.keys.name()
    }

    /// Whether the operator may release the keys that it may see.
    pub(crate) const fn may_release(&self) -> bool {
        self.may_release
    }

    pub(crate) fn may_see(&self, key: &[u8]) -> bool {
        self.keys.allows(key)
    }

    /// Whether a key that begins with `prefix` can be one that the operator may see.
    pub(crate) fn may_see_some(&self, prefix: &[u8]) -> bool {
        self.may_see(prefix) || self.prefixes().any(|own| own.starts_with(prefix))
    }

    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &[u8]> {
        self.keys.prefixes()
    }
}
