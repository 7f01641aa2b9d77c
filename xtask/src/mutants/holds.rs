//! The mutants of long holds.

use super::list::{ENGINE, Mutant, TABLE};

pub(super) const OF_HOLDS: &[Mutant] = &[
    Mutant {
        name: "expiry-ignores-renewals",
        package: TABLE,
        file: "table/hand_off.rs",
        right: "self.store.hold(grant).map(Hold::renewal_count) == renewal_count",
        wrong: "true",
    },
    Mutant {
        name: "renewal-not-counted",
        package: TABLE,
        file: "store/mod.rs",
        right: "self.holds.get(grant).renewed()",
        wrong: "self.holds.get(grant)",
    },
    Mutant {
        name: "first-renewal-has-no-effect",
        package: TABLE,
        file: "table/hand_off.rs",
        right: "self.store.begin_hold(grant, hold, self.clock)",
        wrong: "()",
    },
    Mutant {
        name: "snapshot-loses-the-count",
        package: TABLE,
        file: "snapshot/encode.rs",
        right: "hold.renewal_count().to_be_bytes()",
        wrong: "[0, 1]",
    },
    Mutant {
        name: "renewal-confirmed-at-once",
        package: ENGINE,
        file: "cluster/node/propose.rs",
        right: "leader.leadership.unanswered_mut().add(owner, Kind::Other)",
        wrong: "match command { Command::Renew { .. } => _current.reply(Reply::ReleasedSet { \
                request_id: crate::requests::replies::request_id(owner) }), \
                _ => leader.leadership.unanswered_mut().add(owner, Kind::Other) }",
    },
    Mutant {
        name: "setting-of-long-holds-ignored",
        package: ENGINE,
        file: "requests/renewals.rs",
        right: "!self.allows_long_holds",
        wrong: "false",
    },
    Mutant {
        name: "setting-ends-a-hold",
        package: ENGINE,
        file: "requests/renewals.rs",
        right: "lease.is_long_hold",
        wrong: "false",
    },
    Mutant {
        name: "renewal-of-a-foreign-key",
        package: ENGINE,
        file: "requests/renewals.rs",
        right: "rights.foreign(Keys::One(key))",
        wrong: "None::<&[u8]>",
    },
];
