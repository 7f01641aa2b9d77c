//! The JSON data for the live page. Only this server's own page reads it, so the format may change.

use super::history::History;
use super::hot_keys::HotKeys;
use crate::driver::overloads::Overload;
use crate::monitoring::client_fields::ClientFields;
use crate::monitoring::status::Status;
use serde::Serialize;
use serde_json::{Value, json};
use ticketing_engine::cluster::health::status::NodeStatus;

#[derive(Serialize)]
struct Live<'a> {
    shows_names: bool,
    #[serde(flatten)]
    server: Value,
    #[serde(flatten)]
    history: &'a History,
    #[serde(flatten)]
    keys: HotKeys,
}

pub(super) fn json(
    status: &Status,
    history: &History,
    mut keys: HotKeys,
    shows_names: bool,
) -> String {
    if !shows_names {
        keys.remove_names();
    }
    let live = Live { shows_names, server: server(status, shows_names), history, keys };
    serde_json::to_string(&live).expect("all names are texts")
}

fn server(status: &Status, shows_names: bool) -> Value {
    let missing = status.node.iter().flat_map(|node| &node.missing).map(ToString::to_string);
    let faults: Vec<_> = missing.chain(status.faults()).collect();
    let certificate = |(setting, left)| json!({ "setting": setting, "seconds_left": left });
    let waiting_for = status.waiting_for();
    let busy_keys = status.overloads.iter().map(|overload| busy_key(overload, shows_names));

    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "unix_ms": status.unix_milliseconds,
        "uptime_seconds": status.uptime.as_secs(),
        "ready": waiting_for.is_none(),
        "waiting_for": waiting_for,
        "draining": status.is_draining,
        "durable": status.is_durable(),
        "faults": faults,
        "cut_off": status.cut_off_warning(shows_names),
        "connections": status.counters.sessions,
        "locks": status.grant_count,
        "has_unknown_holders": status.has_unknown_holders(),
        "waiters": status.waiter_count,
        "busy_keys": busy_keys.collect::<Value>(),
        "memory": {
            "used_bytes": status.memory.used_bytes,
            "limit_bytes": status.memory.limit_bytes,
            "left_for_locks_bytes": status.memory.left_for_locks_bytes,
        },
        "certificates": status.certificate_seconds_left().map(certificate).collect::<Value>(),
        "cluster": status.node.as_ref().map(cluster),
    })
}

fn busy_key(overload: &Overload, shows_names: bool) -> Value {
    json!({
        "unix_ms": overload.unix_milliseconds,
        "key": shows_names.then_some(&*overload.key),
        "holder": shows_names.then(|| ClientFields::from(overload.holder.clone())),
        "timeouts": overload.timeout_count,
        "refusals": overload.refusal_count,
        "waiters": overload.waiter_count,
    })
}

fn cluster(node: &NodeStatus) -> Value {
    let nodes = node.slots().map(|slot| {
        json!({ "slot": slot.number, "role": slot.role.name(), "lag_entries": slot.lag_entries })
    });
    json!({
        "slot": node.slot,
        "term": node.log.as_ref().map(|log| log.term),
        "leader_slot": node.leader_slot(),
        "nodes": nodes.collect::<Value>(),
    })
}
