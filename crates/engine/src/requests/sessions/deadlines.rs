//! Deadlines of sessions. All deadlines of one kind have the same duration, so a list ordered by
//! start time is an exact timer with O(1) insertion, removal and expiry.

use std::time::Duration;
use ticketing_lock_core::Instant;

const NONE: u32 = u32::MAX;

/// A session's node in the doubly linked list of one [`Deadlines`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ListLink {
    previous: u32,
    next: u32,
    since: Instant,
    is_armed: bool,
}

impl Default for ListLink {
    fn default() -> Self {
        Self { previous: NONE, next: NONE, since: Instant::from_nanos(0), is_armed: false }
    }
}

impl ListLink {
    pub(crate) const fn is_armed(&self) -> bool {
        self.is_armed
    }
}

/// Access to the links of one list by session index.
pub(crate) trait ListLinks {
    fn link(&mut self, index: u32) -> &mut ListLink;
}

/// A linked list of session deadlines that all have the same duration, earliest first.
#[derive(Debug)]
pub(crate) struct Deadlines {
    head: u32,
    tail: u32,
    duration: Duration,
    /// When the first deadline was started. Kept here so that `next` touches no session.
    head_since: Instant,
}

impl Deadlines {
    pub(crate) const fn new(duration: Duration) -> Self {
        Self { head: NONE, tail: NONE, duration, head_since: Instant::from_nanos(0) }
    }

    /// Starts or restarts the session's deadline.
    pub(crate) fn arm(&mut self, links: &mut impl ListLinks, index: u32, now: Instant) {
        self.disarm(links, index);
        *links.link(index) =
            ListLink { previous: self.tail, next: NONE, since: now, is_armed: true };
        if self.tail == NONE {
            self.head = index;
            self.head_since = now;
        } else {
            links.link(self.tail).next = index;
        }
        self.tail = index;
    }

    /// Removes the session's deadline, if there is one.
    pub(crate) fn disarm(&mut self, links: &mut impl ListLinks, index: u32) {
        let link = std::mem::take(links.link(index));
        if !link.is_armed {
            return;
        }

        if link.previous == NONE {
            self.head = link.next;
            if link.next != NONE {
                self.head_since = links.link(link.next).since;
            }
        } else {
            links.link(link.previous).next = link.next;
        }

        if link.next == NONE {
            self.tail = link.previous;
        } else {
            links.link(link.next).previous = link.previous;
        }
    }

    /// Restarts every deadline.
    pub(crate) fn restart_all(&mut self, links: &mut impl ListLinks, now: Instant) {
        self.head_since = now;
        let mut index = self.head;
        while index != NONE {
            let link = links.link(index);
            link.since = now;
            index = link.next;
        }
    }

    /// The earliest deadline.
    pub(crate) fn next(&self) -> Option<Instant> {
        (self.head != NONE).then(|| self.ends(self.head_since))
    }

    /// Removes one expired deadline and returns its session.
    pub(crate) fn pop_due(&mut self, links: &mut impl ListLinks, now: Instant) -> Option<u32> {
        if self.next()? > now {
            return None;
        }
        let index = self.head;
        self.disarm(links, index);
        Some(index)
    }

    fn ends(&self, since: Instant) -> Instant {
        let duration = self.duration.as_nanos() as u64;
        Instant::from_nanos(since.as_nanos().saturating_add(duration))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ListLinks for [ListLink; 4] {
        fn link(&mut self, index: u32) -> &mut ListLink {
            &mut self[index as usize]
        }
    }

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    #[test]
    fn deadlines_expire_in_order_and_never_early() {
        let mut links = [ListLink::default(); 4];
        let mut list = Deadlines::new(Duration::from_secs(3));
        for index in 0..4 {
            list.arm(&mut links, index, at(u64::from(index)));
        }
        list.disarm(&mut links, 1);
        list.disarm(&mut links, 1);
        list.arm(&mut links, 0, at(4));
        assert_eq!(list.next(), Some(at(5)));
        assert_eq!(list.pop_due(&mut links, Instant::from_nanos(5_000_000_000 - 1)), None);
        assert_eq!(list.pop_due(&mut links, at(9)), Some(2));
        assert_eq!(list.pop_due(&mut links, at(9)), Some(3));
        assert_eq!(list.next(), Some(at(7)));
        assert_eq!(list.pop_due(&mut links, at(9)), Some(0));
        assert_eq!(list.next(), None);
        assert_eq!(list.pop_due(&mut links, at(99)), None);
    }

    #[test]
    fn restarting_all_deadlines_keeps_their_order() {
        let mut links = [ListLink::default(); 4];
        let mut list = Deadlines::new(Duration::from_secs(3));
        list.restart_all(&mut links, at(1));
        assert_eq!(list.next(), None);
        for index in 0..3 {
            list.arm(&mut links, index, at(1));
        }
        list.restart_all(&mut links, at(9));
        assert_eq!(list.next(), Some(at(12)));
        list.disarm(&mut links, 0);
        assert_eq!(list.next(), Some(at(12)));
        list.arm(&mut links, 3, at(10));
        for (index, end) in [(1, 12), (2, 12), (3, 13)] {
            assert_eq!(list.next(), Some(at(end)));
            assert_eq!(list.pop_due(&mut links, at(end)), Some(index));
        }
    }
}
