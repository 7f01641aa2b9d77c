//! Renders the status as Prometheus metrics. Label values are never chosen by clients. Every
//! counter is exported from the start, so that its first increase is visible.

use crate::credentials::comparison::COMPARED;
use crate::driver::outcomes::Outcome;
use crate::monitoring::status::Status;
use prometheus::TextEncoder;
use prometheus::proto::{
    self, Bucket, Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType,
};
use ticketing_engine::cluster::health::status::{NodeStatus, SlotRole};
use ticketing_engine::requests::Counters;
use ticketing_engine::requests::statistics::histogram::Histogram;

pub(super) fn text(status: &Status) -> String {
    let mut metrics = Metrics::default();
    metrics.process(status);
    metrics.usage(status);
    metrics.locks(&status.counters);
    metrics.refusals(status);
    if let Some(syncs) = &status.syncs {
        metrics.histogram("disk_sync_seconds", "Time taken to sync a log record to disk.", syncs);
    }
    if let Some(node) = &status.node {
        metrics.leadership(node);
        metrics.members(node);
        let differing =
            COMPARED.iter().map(|setting| (setting.name, status.differences.count(setting.name)));
        metrics
            .gauge(
                "differing_nodes",
                "Other nodes whose value for a setting differs from this node's.",
            )
            .by("setting", differing);
    }

    metrics.0.retain(|family| !family.get_metric().is_empty());
    TextEncoder.encode_to_string(&metrics.0).expect("every family has a name and a series")
}

#[derive(Default)]
struct Metrics(Vec<MetricFamily>);

/// A metric family: all series that share a metric name.
struct Family<'a>(&'a mut MetricFamily);

impl Metrics {
    fn process(&mut self, status: &Status) {
        self.gauge("build_info", "Always 1. The labels describe the server.")
            .series(&[("mode", status.mode()), ("version", env!("CARGO_PKG_VERSION"))], 1.0);
        self.gauge("start_time_seconds", "When the server started, in Unix time.")
            .set(status.start_unix_milliseconds / 1_000);
        self.gauge("ready", "1 if the server is ready for clients.")
            .set(status.waiting_for().is_none());
        self.gauge("durable", "1 if the locks survive a crash of this process.")
            .set(status.is_durable());
        self.gauge("draining", "1 if an operator has stopped new grants.").set(status.is_draining);
        self.gauge("faults", "Faults that `ticketing-server status` shows.")
            .set(status.faults().count() as u64);
        self.counter("log_lines_dropped_total", "Log lines that could not be written.")
            .set(status.dropped_line_count);

        let mut ends =
            self.gauge("certificate_expiry_seconds", "Time until a certificate expires.");
        for (setting, seconds) in status.certificate_seconds_left() {
            ends.series(&[("setting", setting)], seconds as f64);
        }
    }

    fn usage(&mut self, status: &Status) {
        self.gauge("connections", "Authenticated connections.")
            .set(status.counters.sessions as u64);
        let mut tokens =
            self.gauge("token_connections", "Connections, by where their token is configured.");
        for (application, token, count) in status.tokens.by_token() {
            tokens.series(&[("application", application), ("token", token)], count.into());
        }

        self.gauge("held_keys", "Keys that are held, or reserved for a waiting multi-key acquire.")
            .set(status.key_count as u64);
        self.gauge("long_holds", "Grants whose lease was renewed.")
            .set(status.counters.long_holds as u64);
        self.gauge("waiters", "Acquires waiting in a queue.").set(status.waiter_count as u64);

        if let Some(limit) = status.memory.limit_bytes {
            self.gauge("memory_limit_bytes", "The lowest memory limit that applies.")
                .set(limit as u64);
        }
        self.gauge("memory_used_bytes", "Memory that the server has allocated.")
            .set(status.memory.used_bytes as u64);
        self.gauge("memory_left_for_locks_bytes", "Memory available for new locks.")
            .set(status.memory.left_for_locks_bytes as u64);

        self.gauge("io_threads", "Threads that serve connections.")
            .set(status.io_threads.count as u64);
        self.counter("io_busy_seconds_total", "Total busy time of all I/O threads.")
            .series(&[], status.io_threads.busy_time.as_secs_f64());
    }

    fn locks(&mut self, counters: &Counters) {
        let acquires = [
            ("busy", counters.busy.total()),
            ("dropped", counters.dropped),
            ("granted", counters.granted),
            ("timed_out", counters.timed_out),
            ("unavailable", counters.unavailable.acquires),
        ];
        let releases = [
            ("group_mismatch", counters.group_mismatch),
            ("not_held", counters.not_held),
            ("released", counters.released),
            ("unavailable", counters.unavailable.releases),
        ];
        let renewals = [
            ("not_allowed", counters.renewals_refused),
            ("not_held", counters.not_renewed),
            ("restarted", counters.renewed),
            ("unavailable", counters.unavailable.renewals),
        ];

        self.counter("acquires_total", "Completed acquires.").by("outcome", acquires);
        self.counter("blocked_acquires_total", "Acquires that failed behind a long hold.")
            .set(counters.blocked);
        self.counter("releases_total", "Releases that were answered.").by("outcome", releases);
        self.counter("lease_restarts_total", "Lease renewals that were answered.")
            .by("outcome", renewals);
        self.counter("leases_expired_total", "Locks that expired without a release.")
            .set(counters.expired);
        self.counter("grants_reclaimed_total", "Grants revoked by the server or an operator.")
            .set(counters.reclaimed);

        self.histogram("wait_seconds", "Time in the queue before a grant.", &counters.waits());
        self.histogram("hold_seconds", "How long locks were held.", &counters.holds);
    }

    fn refusals(&mut self, status: &Status) {
        let all = || status.outcomes.iter().copied();
        let named = |prefix: &'static str| {
            all().filter_map(move |(each, count)| Some((each.name().strip_prefix(prefix)?, count)))
        };
        let others = all().filter_map(|(outcome, count)| match outcome {
            Outcome::ForeignKey => Some(("prefixes", count)),
            Outcome::HandshakeApplication => Some(("application_connections", count)),
            Outcome::HandshakeTooMany => Some(("connections", count)),
            _ => None,
        });

        self.counter("refused_total", "Acquires and connections that were refused at a limit.")
            .by("limit", named("busy_").chain(others));
        self.counter("handshakes_total", "Handshakes with clients.")
            .by("outcome", named("handshake_"));
        self.counter("disconnects_total", "Connections that the server closed due to an error.")
            .by("reason", named("ended_"));
    }

    fn leadership(&mut self, node: &NodeStatus) {
        self.gauge("has_leader", "1 if this node has a leader.").set(node.leader_slot().is_some());
        self.gauge("is_leader", "1 if this node is the leader.")
            .set(node.role() == SlotRole::Leader);
        self.gauge("term", "The current term, or 0 until this node is a member.")
            .set(node.log.as_ref().map_or(0, |log| log.term));
        self.counter("leader_changes_total", "New leaders that this node has seen.")
            .set(node.leader_change_count);

        let own = node.step_downs;
        self.counter("auto_step_downs_total", "Automatic step-downs started by this node.")
            .by("reason", [("slow", own.slow_count), ("unreachable", own.unreachable_count)]);
        self.counter("long_redirects_total", "Times a client kept being redirected to one leader.")
            .set(node.long_redirect_count);

        self.histogram("commit_seconds", "Time taken to commit a log entry.", &node.commits);
        self.gauge("proposals_pending", "Log entries that are not committed yet.")
            .set(node.pending_count as u64);
        self.gauge("identity_over", "1 if the cluster needs a new identity.")
            .set(node.is_identity_over());
    }

    fn members(&mut self, node: &NodeStatus) {
        let state = |role| match role {
            SlotRole::Joining | SlotRole::Learner => "learner",
            SlotRole::Missing | SlotRole::Unknown => "missing",
            SlotRole::Candidate | SlotRole::Follower | SlotRole::Leader => "voter",
        };
        let count = |name| node.slots().filter(|slot| state(slot.role) == name).count() as u64;
        self.gauge("members", "Cluster slots by state, as seen by this node.")
            .by("state", ["learner", "missing", "voter"].map(|name| (name, count(name))));
        let lags =
            node.slots().filter_map(|slot| Some((slot.number.to_string(), slot.lag_entries?)));
        self.gauge("member_lag_entries", "How many log entries a member is behind the leader.")
            .by("slot", lags);
    }

    fn counter(&mut self, name: &str, help: &str) -> Family<'_> {
        self.family(MetricType::COUNTER, name, help)
    }

    fn gauge(&mut self, name: &str, help: &str) -> Family<'_> {
        self.family(MetricType::GAUGE, name, help)
    }

    fn histogram(&mut self, name: &str, help: &str, times: &Histogram) {
        let buckets = times.cumulative().map(|(bound, count)| {
            let mut bucket = Bucket::default();
            bucket.set_upper_bound(bound.as_nanos() as f64 / 1e9);
            bucket.set_cumulative_count(count);
            bucket
        });
        let mut histogram = proto::Histogram::default();
        histogram.set_bucket(buckets.collect());
        histogram.set_sample_count(times.count());
        histogram.set_sample_sum(times.sum_seconds());
        let mut series = Metric::default();
        series.set_histogram(histogram);
        self.family(MetricType::HISTOGRAM, name, help).0.mut_metric().push(series);
    }

    fn family(&mut self, kind: MetricType, name: &str, help: &str) -> Family<'_> {
        let mut family = MetricFamily::default();
        family.set_field_type(kind);
        family.set_name(format!("ticketing_{name}"));
        family.set_help(help.to_owned());
        self.0.push(family);
        Family(self.0.last_mut().expect("just added"))
    }
}

impl Family<'_> {
    /// Sets the value of a metric that has no labels.
    fn set(mut self, value: impl Into<u64>) {
        self.series(&[], value.into() as f64);
    }

    /// Adds a series for each value of one label.
    fn by(mut self, label: &str, counts: impl IntoIterator<Item = (impl AsRef<str>, u64)>) {
        for (value, count) in counts {
            self.series(&[(label, value.as_ref())], count as f64);
        }
    }

    fn series(&mut self, labels: &[(&str, &str)], value: f64) {
        let labels = labels.iter().map(|&(name, value)| {
            let mut pair = LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        });
        let mut series = Metric::from_label(labels.collect());

        if self.0.get_field_type() == MetricType::COUNTER {
            let mut counter = Counter::default();
            counter.set_value(value);
            series.set_counter(counter);
        } else {
            let mut gauge = Gauge::default();
            gauge.set_value(value);
            series.set_gauge(gauge);
        }
        self.0.mut_metric().push(series);
    }
}
