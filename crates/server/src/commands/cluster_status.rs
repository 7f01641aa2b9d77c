//! The status of all nodes of a cluster, as one table or one JSON object.

use crate::admin::client::nodes::NodeAnswer;
use crate::commands::status_json::status_json;
use crate::commands::table::table;
use serde_json::{Value, json};

/// The table's columns. Except for `ADDRESS`, each shows the status line of the same name.
const COLUMNS: [&str; 11] = [
    "ADDRESS", "SLOT", "ROLE", "READY", "HEALTHY", "TERM", "APPLIED", "LOCKS", "WAITERS",
    "SESSIONS", "VERSION",
];

/// Whether a status line needs an operator's attention. Such lines are printed below the table.
fn is_notable(name: &str, value: &str) -> bool {
    match name {
        "waiting_for" | "fault" | "warning" | "differs" | "missing" => true,
        "draining" => value == "true",
        _ => name.starts_with("most_keys"),
    }
}

pub(crate) struct ClusterStatus(pub(crate) Vec<NodeAnswer>);

impl ClusterStatus {
    pub(crate) fn is_ready(&self) -> bool {
        self.0.iter().any(NodeAnswer::is_serving)
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.is_ready() && self.0.iter().all(|node| node.is("healthy"))
    }

    pub(crate) fn table(&self) -> String {
        let table = table(&COLUMNS, &self.0, |node| {
            COLUMNS.map(|column| match column {
                "ADDRESS" => node.address.clone(),
                name => node.value(&name.to_lowercase()).unwrap_or("-").to_owned(),
            })
        });

        let mut remarks = String::new();
        for NodeAnswer { address, status, .. } in &self.0 {
            match status {
                Ok(status) => {
                    for (name, value) in status.fields() {
                        if is_notable(name, value) {
                            remarks += &format!("{address}: {name} {value}\n");
                        }
                    }
                }
                Err(reason) => remarks += &format!("{reason}\n"),
            }
        }

        if remarks.is_empty() { table } else { format!("{table}\n{remarks}") }
    }

    pub(crate) fn json(&self) -> Value {
        let nodes = self.0.iter().map(|NodeAnswer { address, status, .. }| {
            let mut node = status.as_ref().map_or_else(|why| json!({ "error": why }), status_json);
            node["address"] = address.as_str().into();
            node
        });
        json!({
            "mode": "cluster",
            "ready": self.is_ready(),
            "healthy": self.is_healthy(),
            "nodes": nodes.collect::<Value>(),
        })
    }
}
