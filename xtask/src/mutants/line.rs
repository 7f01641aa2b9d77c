//! The mutants of the order of waiters.

use super::list::{ENGINE, Mutant, TABLE};

pub(super) const OF_LINE: &[Mutant] = &[
    Mutant {
        name: "hint-ignored",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "self.sessions.get(session).queue_hints.add(hint, &mut self.queue_clock, now)",
        wrong: "_ = hint",
    },
    Mutant {
        name: "hint-read-only-by-a-leader",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "Message::classify(frame, bytes, session)",
        wrong: "match Message::classify(frame, bytes, session) { \
                Message::QueueHint(_) if self.locks.refusal(request_id, now).is_some() => \
                Message::Invalid(frame.kind, ErrorCode::BadKey), \
                other => other }",
    },
    Mutant {
        name: "hint-answered-as-a-release",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "«ErrorCode::BadKey»\n            }\n            Message::Name",
        wrong: "{ current.reply(Reply::NotHeld { request_id }); return true }",
    },
    Mutant {
        name: "hint-lost-while-its-acquire-waits",
        package: ENGINE,
        file: "requests/intake.rs",
        right: "first_sent.is_some()",
        wrong: "false",
    },
    Mutant {
        name: "hint-taken-by-any-acquire",
        package: ENGINE,
        file: "requests/sessions/queue_position.rs",
        right: "*hinted == request_id",
        wrong: "true",
    },
    Mutant {
        name: "every-hint-sets-the-offset",
        package: ENGINE,
        file: "requests/sessions/queue_position.rs",
        right: "now >= self.kept_until",
        wrong: "true",
    },
    Mutant {
        name: "offset-kept-for-ever",
        package: ENGINE,
        file: "requests/sessions/queue_position.rs",
        right: "now.after(HINT_OFFSET_KEEP_TIME)",
        wrong: "Instant::from_nanos(u64::MAX)",
    },
    Mutant {
        name: "place-in-the-future",
        package: ENGINE,
        file: "requests/sessions/queue_position.rs",
        right: "clock.read(now).into()",
        wrong: "i128::from(u64::MAX)",
    },
    Mutant {
        name: "waiter-not-sorted-in",
        package: TABLE,
        file: "store/order.rs",
        right: "self.sort_into_queues(nodes, keys, waiter, since)",
        wrong: "()",
    },
    Mutant {
        name: "set-sorted-into-one-queue",
        package: TABLE,
        file: "store/order.rs",
        right: "if «before != NIL» &&",
        wrong: "before != NIL && link == nodes.first_link(waiter)",
    },
    Mutant {
        name: "search-gives-up-halfway",
        package: TABLE,
        file: "store/order.rs",
        right: "while «gap.is_at_end»",
        wrong: "false",
    },
    Mutant {
        name: "first-waiter-not-granted",
        package: TABLE,
        file: "table/acquire.rs",
        right: "self.store.go_first(index, request.since)",
        wrong: "false",
    },
    Mutant {
        name: "snapshot-loses-the-since",
        package: TABLE,
        file: "snapshot/mod.rs",
        right: "store.has_enqueue_times()",
        wrong: "false",
    },
    Mutant {
        name: "snapshot-has-a-since-for-old-nodes",
        package: TABLE,
        file: "snapshot/mod.rs",
        right: "Self::Plain",
        wrong: "Self::Extended",
    },
];
