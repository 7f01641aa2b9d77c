//! Reads the lock table in batches, so that clients are served in between.

use super::Shared;
use crate::limits::ADMIN_TURN_PAUSE;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_lock_core::{Instant, LockTable};

/// How a scan makes way for clients after each batch, including the last.
pub(crate) enum Pause {
    /// Sleeps for [`ADMIN_TURN_PAUSE`].
    Sleep,
    /// Waits until every busy connection has had a turn.
    Turn,
}

/// One pass over the keys, the queues or a key's waiters. Unless the caller holds
/// [`Shared::table_layout`], the table may shrink meanwhile, and entries may be missed or repeated.
pub(crate) struct Scan<'a, Cursor> {
    shared: &'a Shared,
    pause: Pause,
    /// Where the next batch begins. `None` after the last batch.
    cursor: Option<Cursor>,
    has_begun: bool,
}

impl<'a, Cursor: Default> Scan<'a, Cursor> {
    pub(crate) fn new(shared: &'a Shared, pause: Pause) -> Self {
        Self { shared, pause, cursor: Some(Cursor::default()), has_begun: false }
    }

    /// Pauses if a batch has been read, and returns whether there is another.
    pub(crate) async fn has_more(&self) -> bool {
        if self.has_begun {
            match self.pause {
                Pause::Sleep => tokio::time::sleep(ADMIN_TURN_PAUSE).await,
                Pause::Turn => self.shared.turns.wait().await,
            }
        }
        self.cursor.is_some()
    }

    /// Reads the next batch under the engine's mutex. `read` visits a bounded number of entries
    /// from the cursor, and returns where to continue.
    pub(crate) fn read(
        &mut self,
        read: impl FnOnce(&LockTable, Holders<'_>, Cursor, Instant) -> Option<Cursor>,
    ) {
        let Some(from) = self.cursor.take() else { return };
        self.cursor = self.shared.read_locks(|table, holders, now| read(table, holders, from, now));
        self.has_begun = true;
    }
}
