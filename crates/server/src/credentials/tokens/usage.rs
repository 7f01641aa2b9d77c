//! Counts connections by application and token. A token is identified by where it is configured,
//! because anything derived from its value, even a hash, would let a reader test guesses.

use super::{Role, Tokens};
use std::collections::BTreeMap;
use std::fmt;
use ticketing_engine::requests::access::logins::Login;

/// Shown as a token's location once it has been removed from the settings or from its application.
const REMOVED: &str = "removed";

/// The connection count of each token that is accepted or still in use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    /// Keyed by the application's name (empty if there is none) and where the token is configured.
    connection_counts: BTreeMap<(String, String), u32>,
    /// The connection limit of each application that has one.
    connection_counts_max: BTreeMap<String, u32>,
    has_tokens: bool,
}

impl Usage {
    pub(crate) fn new(tokens: &Tokens, logins: &[(Login, u32)]) -> Self {
        let mut usage = Self { has_tokens: tokens.is_required, ..Self::default() };
        for form in &tokens.forms {
            match &form.role {
                Role::Client => usage.count("", &form.place, 0),
                Role::Application(rights) => {
                    let (name, limit) = (rights.name(), rights.connection_count_max());
                    usage.count(name, &form.place, 0);
                    usage.connection_counts_max.extend(limit.map(|limit| (name.to_owned(), limit)));
                }
                Role::Operator | Role::NamedOperator(_) | Role::Peer => {}
            }
        }

        for (login, count) in logins {
            let form = tokens.get(&login.token).map(|form| (&form.role, &form.place));
            match (form, login.application()) {
                (Some((Role::Application(rights), place)), _) => {
                    usage.count(rights.name(), place, *count)
                }
                (Some((Role::Client, place)), None) => usage.count("", place, *count),
                (_, name) => usage.count(name.unwrap_or_default(), REMOVED, *count),
            }
        }
        usage
    }

    fn count(&mut self, application: &str, place: &str, count: u32) {
        *self.connection_counts.entry((application.into(), place.into())).or_default() += count;
    }

    /// For each token, returns its application's name (empty if there is none), where it is
    /// configured, and its number of connections.
    pub(crate) fn by_token(&self) -> impl Iterator<Item = (&str, &str, u32)> {
        self.connection_counts.iter().map(|((name, place), count)| (&**name, &**place, *count))
    }
}

/// Formats the `application` and `token` status lines, or nothing if authentication is off.
impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.has_tokens {
            return Ok(());
        }

        let rows: Vec<_> = self.by_token().collect();
        for rows in rows.chunk_by(|one, other| one.0 == other.0) {
            let name = rows[0].0;
            let mut application = String::new();
            if !name.is_empty() {
                let count: u32 = rows.iter().map(|(_, _, count)| count).sum();
                let limit = self.connection_counts_max.get(name);
                let limit = limit.map(|limit| format!(" limit={limit}")).unwrap_or_default();
                writeln!(f, "application name={name} connections={count}{limit}")?;
                application = format!(" application={name}");
            }

            for (_, place, count) in rows {
                writeln!(f, "token place={place}{application} connections={count}")?;
            }
        }
        Ok(())
    }
}
