# Prometheus alerts for Ticketing.
#
# Give each cluster and each single server a scrape job of its own, with `ticketing` in its name. Jobs of the same
# name are kept apart by the labels `namespace` and `cluster`, where Kubernetes or a central Prometheus adds them.
groups:
  - name: ticketing
    rules:
      # Service discovery removes the targets of deleted pods, so the rule remembers jobs for an hour.
      - alert: TicketingDown
        expr: |
          group by (cluster, namespace, job) (last_over_time(up{job=~".*ticketing.*"}[1h]))
          unless on (cluster, namespace, job) up{job=~".*ticketing.*"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape any server in {{ $labels.job }}."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingdown

      - alert: TicketingNoLeader
        expr: max by (cluster, namespace, job) (ticketing_has_leader) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no leader, so it is not granting locks."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingnoleader

      - alert: TicketingIdentityOver
        expr: max by (cluster, namespace, job) (ticketing_identity_over) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} cannot recover automatically, and will not grant locks until an operator follows the runbook."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingidentityover

      - alert: TicketingNotServing
        expr: |
          max by (cluster, namespace, job) (ticketing_ready) == 0
          unless max by (cluster, namespace, job) (ticketing_has_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No server in {{ $labels.job }} is ready to grant locks."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingnotserving

      # A draining server is ready. A node that is cut off may have missed the end of the drain.
      - alert: TicketingDraining
        expr: |
          max by (cluster, namespace, job) (ticketing_draining) == 1
          unless min by (cluster, namespace, job) (ticketing_draining and ticketing_is_leader == 1) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} is not granting locks, because an operator has started a drain."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingdraining

      # Followers redirect acquires, and none arrives at the leader.
      - alert: TicketingLeaderUnreachable
        expr: |
          sum by (cluster, namespace, job) (rate(ticketing_acquires_total{outcome="unavailable"}[2m])) > 0
          and max by (cluster, namespace, job) (ticketing_is_leader) == 1
          unless sum by (cluster, namespace, job) (
            rate(ticketing_acquires_total[2m]) and ignoring (outcome) ticketing_is_leader == 1
          ) > 0
          unless max by (cluster, namespace, job) (ticketing_waiters) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "Clients of {{ $labels.job }} cannot reach its leader."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingleaderunreachable

      # The leader hears the other nodes, but no majority records its entries.
      - alert: TicketingLeaderStalled
        expr: |
          ticketing_proposals_pending > 0 and rate(ticketing_commit_seconds_count[2m]) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The leader of {{ $labels.job }} cannot commit requests to a majority of the nodes, so it is not granting locks."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingleaderstalled

      # Handshakes keep failing, none succeeds, and no client is connected.
      - alert: TicketingClientsLockedOut
        expr: |
          sum by (cluster, namespace, job) (
            rate(ticketing_handshakes_total{outcome=~"certificate_refused|tls_failed|wrong_token"}[2m])
          ) > 0
          unless sum by (cluster, namespace, job) (rate(ticketing_handshakes_total{outcome="accepted"}[2m])) > 0
          unless max by (cluster, namespace, job) (ticketing_connections) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "No client can connect to {{ $labels.job }}: every handshake is failing on TLS or authentication."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingclientslockedout

      # A refused handshake names no application, so look for one that is usually connected and now is not.
      # One that was also away at this time yesterday is probably just idle.
      # Kubernetes restarts a failing service up to 5 minutes apart, so failures in two consecutive windows count too.
      # A single wide window would fire after one stray client.
      - alert: TicketingApplicationLockedOut
        expr: |
          avg_over_time(
            (sum by (cluster, namespace, job, application) (ticketing_token_connections{application!=""}) > bool 0)[1d:5m]
          ) > 0.5
          unless sum by (cluster, namespace, job, application) (ticketing_token_connections) > 0
          unless sum by (cluster, namespace, job, application) (ticketing_token_connections offset 1d) == 0
          and on (cluster, namespace, job) (
            sum by (cluster, namespace, job) (
              rate(ticketing_handshakes_total{outcome=~"certificate_refused|tls_failed|wrong_token"}[2m])
            ) > 0
            or sum by (cluster, namespace, job) (
              rate(ticketing_handshakes_total{outcome=~"certificate_refused|tls_failed|wrong_token"}[7m])
            ) > 0
            and sum by (cluster, namespace, job) (
              rate(ticketing_handshakes_total{outcome=~"certificate_refused|tls_failed|wrong_token"}[7m] offset 7m)
            ) > 0
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The application {{ $labels.application }} has no connection to {{ $labels.job }}, and handshakes are failing on TLS or authentication."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingapplicationlockedout

      - alert: TicketingNodeDown
        expr: |
          up{job=~".*ticketing.*"} == 0
          and on (cluster, namespace, job) up{job=~".*ticketing.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }} in {{ $labels.job }}."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingnodedown

      - alert: TicketingNodeNotReady
        expr: |
          ticketing_ready == 0
          and on (cluster, namespace, job) ticketing_ready == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.job }} is not ready."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingnodenotready

      - alert: TicketingMembersMissing
        expr: max by (cluster, namespace, job) (ticketing_members{state="missing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Some nodes in {{ $labels.job }} cannot reach each other."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingmembersmissing

      # Other clients may be served, so this can be one stray client as well as nearly all.
      - alert: TicketingClientsCutOff
        expr: sum by (cluster, namespace, job) (increase(ticketing_long_redirects_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Some clients of {{ $labels.job }} can reach its followers, but not its leader."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingclientscutoff

      # An upgrade of five nodes may change the leader five times.
      - alert: TicketingManyLeaderChanges
        expr: max by (cluster, namespace, job) (increase(ticketing_leader_changes_total[15m])) > 8
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} has changed more than 8 times in 15 minutes."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingmanyleaderchanges

      - alert: TicketingRestarting
        expr: changes(ticketing_start_time_seconds[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.job }} has restarted more than 3 times in 15 minutes."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingrestarting

      # A missing node is a fault on all other nodes, and has its own alert. So a rolling restart doesn't fire this one.
      # A mistake in a token file can end connections after two minutes, and the alert has to come first.
      - alert: TicketingFault
        expr: |
          ticketing_faults > 0
          unless ignoring (state) ticketing_members{state="missing"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.job }} is reporting a fault. Run ticketing-server status there for details."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingfault

      # Nodes differ during every rotation, so only a difference that lasts counts.
      - alert: TicketingNodesDiffer
        expr: max by (cluster, namespace, job, setting) (ticketing_differing_nodes) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The nodes in {{ $labels.job }} have different values for {{ $labels.setting }}."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingnodesdiffer

      # The bounds of the buckets double, so the percentile is only roughly known.
      - alert: TicketingSlowDisk
        expr: histogram_quantile(0.99, rate(ticketing_disk_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Disk syncs are slow on {{ $labels.instance }} in {{ $labels.job }}."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingslowdisk

      - alert: TicketingThreadsBusy
        expr: rate(ticketing_io_busy_seconds_total[5m]) / ticketing_io_threads > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The I/O threads on {{ $labels.instance }} in {{ $labels.job }} are nearly always busy."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingthreadsbusy

      # Standbys and tries are not counted, and one caller a minute stays below the threshold.
      # The wider window spans the pauses between callers that time out together. It would also span the pauses between the
      # runs of a healthy job, so it only counts while long holds exist and none has ended. The earlier copy of that
      # window keeps a few minutes of failures from lasting through `for`, so its offset must be longer than that.
      - alert: TicketingKeyBlocked
        expr: |
          sum by (cluster, namespace, job) (increase(ticketing_blocked_acquires_total[2m])) > 5
          or sum by (cluster, namespace, job) (increase(ticketing_blocked_acquires_total[6m])) > 15
          and sum by (cluster, namespace, job) (increase(ticketing_blocked_acquires_total[6m] offset 11m)) > 15
          and max by (cluster, namespace, job) (ticketing_long_holds) > 0
          unless max by (cluster, namespace, job) (resets(ticketing_long_holds[6m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Acquires in {{ $labels.job }} keep failing behind a long hold, whose holder may have hung."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingkeyblocked

      # With `unless`, the first condition decides alone if there were no grants yesterday.
      - alert: TicketingWaitsGrowing
        expr: |
          histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(ticketing_wait_seconds_bucket[5m]))) > 1
          unless
          histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(ticketing_wait_seconds_bucket[5m])))
          <= 3 *
          histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(ticketing_wait_seconds_bucket[1h] offset 23h30m)))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Clients of {{ $labels.job }} are waiting much longer for locks than they did yesterday."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingwaitsgrowing

      - alert: TicketingRefusals
        expr: sum by (cluster, namespace, job, limit) (increase(ticketing_refused_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} is refusing clients because it has reached its {{ $labels.limit }} limit."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingrefusals

      - alert: TicketingCertificateEnding
        expr: ticketing_certificate_expiry_seconds < 14 * 86400 >= 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate in {{ $labels.setting }} on {{ $labels.instance }} expires within 14 days."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingcertificateending

      - alert: TicketingCertificateLastDay
        expr: ticketing_certificate_expiry_seconds < 86400
        labels:
          severity: critical
        annotations:
          summary: "The certificate in {{ $labels.setting }} on {{ $labels.instance }} expires within a day, or has already expired."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketingcertificatelastday

      - alert: TicketingLogsDropped
        expr: increase(ticketing_log_lines_dropped_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} in {{ $labels.job }} is dropping log lines."
          runbook_url: https://ticketing.example/ticketing/blob/main/docs/src/runbooks.md#ticketinglogsdropped
