# Tests of alerts.yml, for `promtool test rules`. A series has a value for each minute.
# Each check lists all alerts that fire at its time, so it also shows that no other one does.
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: a single server, a whole cluster and one node are down
    interval: 1m
    input_series:
      - series: up{job="ticketing-single", instance="single0"}
        values: 1 0x8 1
      - series: up{job="ticketing-a", instance="a0"}
        values: 1 0x8 1
      - series: up{job="ticketing-a", instance="a1"}
        values: 1 0x8 1
      - series: up{job="ticketing-b", instance="b0"}
        values: 1 0x8 1
      - series: up{job="ticketing-b", instance="b1"}
        values: 1x10
      # A restart, and another program.
      - series: up{job="ticketing-c", instance="c0"}
        values: 1 0 1x8
      - series: up{job="shop", instance="shop0"}
        values: 0x10
    promql_expr_test:
      - expr: &firing sum without (alertstate) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-single"}'
            value: 1
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-a"}'
            value: 1
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-single"}'
            value: 1
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingNodeDown", severity="warning", job="ticketing-b", instance="b0"}'
            value: 1
      - { expr: *firing, eval_time: 10m, exp_samples: [] }

  - name: service discovery removes the last target of a job, and replaces that of another
    interval: 1m
    input_series:
      - series: up{job="ticketing-a", instance="a0"}
        values: 1 stale
      - series: up{job="ticketing-b", instance="b0"}
        values: 1 stale
      - series: up{job="ticketing-b", instance="b1"}
        values: _ 1x70
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 65m, exp_samples: [] }

  - name: a server that stays down keeps its alert
    interval: 1m
    input_series:
      - series: up{job="ticketing-single", instance="single0"}
        values: 0x130
    promql_expr_test:
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - labels: '{alertname="TicketingDown", severity="critical", job="ticketing-single"}'
            value: 1

  - name: one of several clusters has no leader
    interval: 1m
    input_series:
      - series: ticketing_has_leader{job="ticketing-a", instance="a0"}
        values: 1 0x3 1
      - series: ticketing_has_leader{job="ticketing-a", instance="a1"}
        values: 1 0x3 1
      - series: ticketing_ready{job="ticketing-a", instance="a0"}
        values: 1 0x3 1
      # One node is cut off.
      - series: ticketing_has_leader{job="ticketing-b", instance="b0"}
        values: 0x5
      - series: ticketing_has_leader{job="ticketing-b", instance="b1"}
        values: 1x5
      # An election.
      - series: ticketing_has_leader{job="ticketing-c", instance="c0"}
        values: 1 1 0 1x2
      - series: ticketing_ready{job="ticketing-single", instance="single0"}
        values: 1x5
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingNoLeader", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 5m, exp_samples: [] }

  - name: jobs of the same name are kept apart
    interval: 1m
    input_series:
      - series: ticketing_has_leader{job="ticketing-a", instance="a0", cluster="east", namespace="live"}
        values: 0x2
      - series: ticketing_has_leader{job="ticketing-a", instance="a0", cluster="east", namespace="test"}
        values: 1x2
      - series: ticketing_has_leader{job="ticketing-a", instance="a0", cluster="west", namespace="live"}
        values: 1x2
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingNoLeader", severity="critical", job="ticketing-a", cluster="east", namespace="live"}'
            value: 1

  - name: one node knows that the identity is over
    interval: 1m
    input_series:
      - series: ticketing_identity_over{job="ticketing-a", instance="a0"}
        values: 0 1x2 0
      - series: ticketing_identity_over{job="ticketing-a", instance="a1"}
        values: 0x4
      - series: ticketing_identity_over{job="ticketing-b", instance="b0"}
        values: 0x4
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingIdentityOver", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 4m, exp_samples: [] }

  - name: a single server, a cluster with a leader and one node are not ready
    interval: 1m
    input_series:
      - series: ticketing_ready{job="ticketing-single", instance="single0"}
        values: 1 0x6 1
      - series: ticketing_ready{job="ticketing-a", instance="a0"}
        values: 1 0x6 1
      - series: ticketing_has_leader{job="ticketing-a", instance="a0"}
        values: 1x8
      - series: ticketing_ready{job="ticketing-b", instance="b0"}
        values: 1 0x6 1
      - series: ticketing_ready{job="ticketing-b", instance="b1"}
        values: 1x8
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingNotServing", severity="critical", job="ticketing-single"}'
            value: 1
          - labels: '{alertname="TicketingNotServing", severity="critical", job="ticketing-a"}'
            value: 1
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="TicketingNotServing", severity="critical", job="ticketing-single"}'
            value: 1
          - labels: '{alertname="TicketingNotServing", severity="critical", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingNodeNotReady", severity="warning", job="ticketing-b", instance="b0"}'
            value: 1
      - { expr: *firing, eval_time: 8m, exp_samples: [] }

  - name: a missing node is one alert, and other faults have their own
    interval: 1m
    input_series:
      - series: ticketing_members{job="ticketing-a", instance="a0", state="missing"}
        values: 0 1x6 0
      - series: ticketing_members{job="ticketing-a", instance="a1", state="missing"}
        values: 0 1x6 0
      - series: ticketing_faults{job="ticketing-a", instance="a0"}
        values: 0 1x6 0
      - series: ticketing_members{job="ticketing-b", instance="b0", state="missing"}
        values: 0x8
      - series: ticketing_members{job="ticketing-b", instance="b0", state="voter"}
        values: 3x8
      - series: ticketing_faults{job="ticketing-b", instance="b0"}
        values: 0 1x6 0
      - series: ticketing_faults{job="ticketing-single", instance="single0"}
        values: 0 1x6 0
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingFault", severity="warning", job="ticketing-b", instance="b0"}'
            value: 1
          - labels: '{alertname="TicketingFault", severity="warning", job="ticketing-single", instance="single0"}'
            value: 1
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="TicketingMembersMissing", severity="warning", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingFault", severity="warning", job="ticketing-b", instance="b0"}'
            value: 1
          - labels: '{alertname="TicketingFault", severity="warning", job="ticketing-single", instance="single0"}'
            value: 1
      - { expr: *firing, eval_time: 8m, exp_samples: [] }

  - name: a rolling restart in which each node is down for 90 s is no fault
    interval: 15s
    input_series:
      - series: ticketing_members{job="ticketing", instance="a2", state="missing"}
        values: 0 1x5 0 0 1x5 0 stale _x5 0
      - series: ticketing_faults{job="ticketing", instance="a2"}
        values: 0 1x6 0 1x6 stale _x5 0
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertname="TicketingFault", alertstate="firing"}[10m])', eval_time: 6m, exp_samples: [] }

  - name: one node keeps an old rights file, and another cluster rotates its token
    interval: 1m
    input_series:
      - series: ticketing_differing_nodes{job="ticketing-a", instance="a0", setting="rights"}
        values: 0 1x31 0
      - series: ticketing_differing_nodes{job="ticketing-a", instance="a1", setting="rights"}
        values: 0 2x31 0
      - series: ticketing_differing_nodes{job="ticketing-b", instance="b0", setting="client_tokens"}
        values: 0 1x10 0x22
    promql_expr_test:
      - { expr: *firing, eval_time: 30m, exp_samples: [] }
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - labels: '{alertname="TicketingNodesDiffer", severity="warning", job="ticketing-a", setting="rights"}'
            value: 1
      - { expr: *firing, eval_time: 33m, exp_samples: [] }

  - name: leaders change and servers restart more often than in an upgrade
    interval: 1m
    input_series:
      - series: ticketing_leader_changes_total{job="ticketing-a", instance="a0"}
        values: 1+1x15 16x15
      - series: ticketing_start_time_seconds{job="ticketing-single", instance="single0"}
        values: 0+60x15 900x15
      # An upgrade. Each node sees all changes, and counts anew after its restart.
      - series: ticketing_leader_changes_total{job="ticketing-b", instance="b0"}
        values: 40x5 1+1x4 5x20
      - series: ticketing_leader_changes_total{job="ticketing-b", instance="b1"}
        values: 40x5 41+1x3 1x21
      - series: ticketing_start_time_seconds{job="ticketing-b", instance="b0"}
        values: 0x5 360x25
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="TicketingManyLeaderChanges", severity="warning", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingRestarting", severity="warning", job="ticketing-single", instance="single0"}'
            value: 1
      - { expr: *firing, eval_time: 30m, exp_samples: [] }

  - name: a disk syncs slowly for 20 minutes
    interval: 1m
    input_series:
      # One sync in ten is slow.
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a0", le="0.004"}
        values: 0+900x20 19000+1000x19
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a0", le="0.5"}
        values: 0+1000x40
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a0", le="+Inf"}
        values: 0+1000x40
      # One in a thousand.
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a1", le="0.004"}
        values: 0+999x40
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a1", le="0.5"}
        values: 0+1000x40
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a1", le="+Inf"}
        values: 0+1000x40
      # No syncs.
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a2", le="0.004"}
        values: 0x40
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a2", le="0.5"}
        values: 0x40
      - series: ticketing_disk_sync_seconds_bucket{job="ticketing-a", instance="a2", le="+Inf"}
        values: 0x40
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - labels: '{alertname="TicketingSlowDisk", severity="warning", job="ticketing-a", instance="a0"}'
            value: 1
      - { expr: *firing, eval_time: 30m, exp_samples: [] }

  - name: standbys wait behind a long hold on an idle server, and three take over in a deploy
    interval: 1m
    input_series:
      - series: ticketing_is_leader{job="ticketing-a", instance="a0"}
        values: 1x90
      - series: ticketing_long_holds{job="ticketing-a", instance="a0"}
        values: 1x90
      - series: ticketing_waiters{job="ticketing-a", instance="a0"}
        values: 4x90
      - series: ticketing_acquires_total{job="ticketing-a", instance="a0", outcome="timed_out"}
        values: 0+1x90
      - series: ticketing_acquires_total{job="ticketing-a", instance="a0", outcome="granted"}
        values: 0x60 1 2 3x30
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="128"}
        values: 0x90
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="256"}
        values: 0x60 1 2 3x30
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="+Inf"}
        values: 0x60 1 2 3x30
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[90m])', eval_time: 90m, exp_samples: [] }

  - name: waits grow after 25 hours
    interval: 1m
    input_series:
      # From less than 0.5 s to 4 s, for half an hour.
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="0.5"}
        values: 0+9x1500 13500x29 13509+9x29
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="4"}
        values: 0+9x1560
      - series: ticketing_wait_seconds_bucket{job="ticketing-a", instance="a0", le="+Inf"}
        values: 0+9x1560
      # As slow as yesterday.
      - series: ticketing_wait_seconds_bucket{job="ticketing-b", instance="b0", le="0.5"}
        values: 0x1560
      - series: ticketing_wait_seconds_bucket{job="ticketing-b", instance="b0", le="4"}
        values: 0+9x1560
      - series: ticketing_wait_seconds_bucket{job="ticketing-b", instance="b0", le="+Inf"}
        values: 0+9x1560
      # No grants yesterday.
      - series: ticketing_wait_seconds_bucket{job="ticketing-single", instance="single0", le="0.5"}
        values: 0x1560
      - series: ticketing_wait_seconds_bucket{job="ticketing-single", instance="single0", le="4"}
        values: 0x1500 9+9x29 270x29
      - series: ticketing_wait_seconds_bucket{job="ticketing-single", instance="single0", le="+Inf"}
        values: 0x1500 9+9x29 270x29
      # Much slower than yesterday, but less than a second.
      - series: ticketing_wait_seconds_bucket{job="ticketing-c", instance="c0", le="0.001"}
        values: 0+9x1500 13500x59
      - series: ticketing_wait_seconds_bucket{job="ticketing-c", instance="c0", le="0.5"}
        values: 0+9x1560
      - series: ticketing_wait_seconds_bucket{job="ticketing-c", instance="c0", le="+Inf"}
        values: 0+9x1560
    promql_expr_test:
      - { expr: *firing, eval_time: 25h5m, exp_samples: [] }
      - expr: *firing
        eval_time: 25h20m
        exp_samples:
          - labels: '{alertname="TicketingWaitsGrowing", severity="warning", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingWaitsGrowing", severity="warning", job="ticketing-single"}'
            value: 1
      - { expr: *firing, eval_time: 25h40m, exp_samples: [] }

  - name: refusals and dropped log lines count while they are new
    interval: 1m
    input_series:
      - series: ticketing_refused_total{job="ticketing-a", instance="a0", limit="keys"}
        values: 0 0 1x20
      - series: ticketing_refused_total{job="ticketing-a", instance="a1", limit="keys"}
        values: 0 0 1x20
      - series: ticketing_refused_total{job="ticketing-a", instance="a0", limit="memory"}
        values: 7x22
      - series: ticketing_refused_total{job="ticketing-single", instance="single0", limit="connections"}
        values: 0 0 3x20
      - series: ticketing_log_lines_dropped_total{job="ticketing-a", instance="a0"}
        values: 0 0 9x20
      # A restart.
      - series: ticketing_refused_total{job="ticketing-b", instance="b0", limit="keys"}
        values: 7 7 0x20
      - series: ticketing_log_lines_dropped_total{job="ticketing-b", instance="b0"}
        values: 7 7 0x20
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingRefusals", severity="warning", job="ticketing-a", limit="keys"}'
            value: 1
          - labels: '{alertname="TicketingRefusals", severity="warning", job="ticketing-single", limit="connections"}'
            value: 1
          - labels: '{alertname="TicketingLogsDropped", severity="warning", job="ticketing-a", instance="a0"}'
            value: 1
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: a certificate nears its end, ends, and is renewed
    interval: 1m
    input_series:
      - series: ticketing_certificate_expiry_seconds{job="ticketing-a", instance="a0", setting="TICKETING_TLS_CERT"}
        values: 1209600 1209599 86399 -1 7776000
      - series: ticketing_certificate_expiry_seconds{job="ticketing-a", instance="a0", setting="TICKETING_PEER_TLS_CERT"}
        values: 7776000x4
    promql_expr_test:
      - { expr: *firing, eval_time: 0m, exp_samples: [] }
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - labels: '{alertname="TicketingCertificateEnding", severity="warning", job="ticketing-a", instance="a0", setting="TICKETING_TLS_CERT"}'
            value: 1
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="TicketingCertificateLastDay", severity="critical", job="ticketing-a", instance="a0", setting="TICKETING_TLS_CERT"}'
            value: 1
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="TicketingCertificateLastDay", severity="critical", job="ticketing-a", instance="a0", setting="TICKETING_TLS_CERT"}'
            value: 1
      - { expr: *firing, eval_time: 4m, exp_samples: [] }

  - name: a drain is forgotten
    interval: 1m
    input_series:
      - series: ticketing_draining{job="ticketing-single", instance="single0"}
        values: 0 1x7 0
      - series: ticketing_draining{job="ticketing-a", instance="a0"}
        values: 0 1x7 0
      - series: ticketing_is_leader{job="ticketing-a", instance="a0"}
        values: 1x9
      - series: ticketing_acquires_total{job="ticketing-a", instance="a0", outcome="unavailable"}
        values: 0+9x9
      # A node that is cut off has missed the end.
      - series: ticketing_draining{job="ticketing-b", instance="b0"}
        values: 0x9
      - series: ticketing_is_leader{job="ticketing-b", instance="b0"}
        values: 1x9
      - series: ticketing_draining{job="ticketing-b", instance="b1"}
        values: 1x9
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [] }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="TicketingDraining", severity="critical", job="ticketing-single"}'
            value: 1
          - labels: '{alertname="TicketingDraining", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: clients reach only the followers
    interval: 1m
    input_series:
      - series: ticketing_is_leader{job="ticketing-a", instance="a0"}
        values: 1x9
      - series: ticketing_acquires_total{job="ticketing-a", instance="a0", outcome="granted"}
        values: 5x8 9
      - series: ticketing_acquires_total{job="ticketing-a", instance="a1", outcome="unavailable"}
        values: 0+9x9
      # New clients ask a follower first, and are served or queued.
      - series: ticketing_is_leader{job="ticketing-b", instance="b0"}
        values: 1x9
      - series: ticketing_acquires_total{job="ticketing-b", instance="b0", outcome="granted"}
        values: 0+9x9
      - series: ticketing_acquires_total{job="ticketing-b", instance="b1", outcome="unavailable"}
        values: 0+9x9
      - series: ticketing_is_leader{job="ticketing-c", instance="c0"}
        values: 1x9
      - series: ticketing_waiters{job="ticketing-c", instance="c0"}
        values: 1+9x9
      - series: ticketing_acquires_total{job="ticketing-c", instance="c1", outcome="unavailable"}
        values: 0+9x9
      # One client gives up.
      - series: ticketing_is_leader{job="ticketing-d", instance="d0"}
        values: 1x9
      - series: ticketing_acquires_total{job="ticketing-d", instance="d1", outcome="unavailable"}
        values: 0 1x8
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="TicketingLeaderUnreachable", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: some clients are cut off from a leader that serves another
    interval: 1m
    input_series:
      - series: ticketing_is_leader{job="ticketing-a", instance="a0"}
        values: 1x14
      - series: ticketing_acquires_total{job="ticketing-a", instance="a0", outcome="granted"}
        values: 0+9x14
      - series: ticketing_acquires_total{job="ticketing-a", instance="a1", outcome="unavailable"}
        values: 0 0+300x7 2100x5
      - series: ticketing_long_redirects_total{job="ticketing-a", instance="a1"}
        values: 0 0+15x7 105x5
      - series: ticketing_long_redirects_total{job="ticketing-a", instance="a2"}
        values: 0 0+15x7 105x5
      # It happened long ago, and the node restarts.
      - series: ticketing_long_redirects_total{job="ticketing-b", instance="b1"}
        values: 7x4 0x9
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 2m
        exp_samples: &cut_off
          - labels: '{alertname="TicketingClientsCutOff", severity="warning", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 8m, exp_samples: *cut_off }
      - { expr: *firing, eval_time: 14m, exp_samples: [] }

  - name: one leader is stalled, and another is busy
    interval: 1m
    input_series:
      - series: ticketing_proposals_pending{job="ticketing-a", instance="a0"}
        values: 2x9
      - series: ticketing_commit_seconds_count{job="ticketing-a", instance="a0"}
        values: 5x8 9
      - series: ticketing_proposals_pending{job="ticketing-b", instance="b0"}
        values: 2x9
      - series: ticketing_commit_seconds_count{job="ticketing-b", instance="b0"}
        values: 0+9x9
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [] }
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="TicketingLeaderStalled", severity="critical", job="ticketing-a", instance="a0"}'
            value: 1
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: all clients have a wrong token
    interval: 1m
    input_series:
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0+9x9
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 0x8 1
      # Other clients stay connected, or come and go.
      - series: ticketing_handshakes_total{job="ticketing-b", instance="b0", outcome="wrong_token"}
        values: 0+9x9
      - series: ticketing_connections{job="ticketing-b", instance="b0"}
        values: 1x9
      - series: ticketing_handshakes_total{job="ticketing-c", instance="c0", outcome="wrong_token"}
        values: 0+9x9
      - series: ticketing_handshakes_total{job="ticketing-c", instance="c0", outcome="accepted"}
        values: 0+1x9
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="TicketingClientsLockedOut", severity="critical", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 9m, exp_samples: [] }

  - name: one application is locked out, while other clients stay connected
    interval: 1m
    input_series:
      # A wrong token. The other application is still connected to one node.
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x59 0x9 2x9
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="billing", token="a"}
        values: 1x59 0x19
      - series: ticketing_token_connections{job="ticketing-a", instance="a1", application="billing", token="a"}
        values: 1x79
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0x59 9+9x9 90x9
      # The application was deleted from the rights file, and its clients fail on TLS.
      - series: ticketing_token_connections{job="ticketing-b", instance="b0", application="shop", token="a"}
        values: 2x59 stale
      - series: ticketing_handshakes_total{job="ticketing-b", instance="b0", outcome="tls_failed"}
        values: 0x59 9+9x9 90x9
      # A known false alarm: the application was stopped on purpose, while a scanner keeps knocking.
      - series: ticketing_token_connections{job="ticketing-c", instance="c0", application="shop", token="a"}
        values: 2x59 0x9 2x9
      - series: ticketing_handshakes_total{job="ticketing-c", instance="c0", outcome="wrong_token"}
        values: 0+1x79
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-b", instance="b0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-c", instance="c0"}
        values: 1x200
    promql_expr_test:
      - { expr: *firing, eval_time: 64m, exp_samples: [] }
      - expr: *firing
        eval_time: 66m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-a", application="shop"}'
            value: 1
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-b", application="shop"}'
            value: 1
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-c", application="shop"}'
            value: 1
      - expr: *firing
        eval_time: 73m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-b", application="shop"}'
            value: 1
      - { expr: *firing, eval_time: 77m, exp_samples: [] }

  - name: a service exits on a wrong token, and is restarted with Kubernetes' back-off
    interval: 1m
    input_series:
      # The restarts end up 5 minutes apart, or 6 if the service is slow to start. The token is repaired after half an hour.
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x59 0x29 2x9
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0x59 3 4 5x2 6x4 7x4 8x4 9x4 10x14
      - series: ticketing_token_connections{job="ticketing-b", instance="b0", application="shop", token="a"}
        values: 2x59 0x29 2x9
      - series: ticketing_handshakes_total{job="ticketing-b", instance="b0", outcome="wrong_token"}
        values: 0x59 1 2 3x1 4x2 5x3 6x5 7x5 8x5 9x10
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-b", instance="b0"}
        values: 1x200
    promql_expr_test:
      - { expr: *firing, eval_time: 64m, exp_samples: [] }
      - expr: *firing
        eval_time: 72m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-a", application="shop"}'
            value: 1
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-b", application="shop"}'
            value: 1
      - expr: count_over_time(ALERTS{alertstate="pending"}[17m])
        eval_time: 89m
        exp_samples: []
      - expr: *firing
        eval_time: 89m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-a", application="shop"}'
            value: 1
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-b", application="shop"}'
            value: 1
      - { expr: *firing, eval_time: 90m, exp_samples: [] }

  - name: a stopped application, beside a cron job with an old token
    interval: 1m
    input_series:
      # A known false alarm, which the runbook names. The job runs every 5 minutes.
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x59 0x29
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0x44 1x4 2x4 3x4 4x4 5x4 6x4 7x4 8x4 9x4
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x200
    promql_expr_test:
      - { expr: *firing, eval_time: 59m, exp_samples: [] }
      - expr: *firing
        eval_time: 66m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-a", application="shop"}'
            value: 1

  - name: failed handshakes and absent applications that lock nobody out
    interval: 1m
    input_series:
      # A port scanner.
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x90
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="tls_failed"}
        values: 0+9x90
      # A stale cron job, whose application was never connected for long.
      - series: ticketing_token_connections{job="ticketing-b", instance="b0", application="reports", token="a"}
        values: 0x29 1 0x60
      - series: ticketing_handshakes_total{job="ticketing-b", instance="b0", outcome="wrong_token"}
        values: 0+1x90
      # A stopped application, and a single stray connection.
      - series: ticketing_token_connections{job="ticketing-c", instance="c0", application="shop", token="a"}
        values: 2x59 0x30
      - series: ticketing_handshakes_total{job="ticketing-c", instance="c0", outcome="wrong_token"}
        values: 0x62 1x27
      # A rotation, in which a forgotten client keeps the old token.
      - series: ticketing_token_connections{job="ticketing-d", instance="d0", application="shop", token="a"}
        values: 2x59 0x30
      - series: ticketing_token_connections{job="ticketing-d", instance="d0", application="shop", token="b"}
        values: 0x59 2x30
      - series: ticketing_handshakes_total{job="ticketing-d", instance="d0", outcome="wrong_token"}
        values: 0x59 9+9x30
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-b", instance="b0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-c", instance="c0"}
        values: 1x200
      - series: ticketing_connections{job="ticketing-d", instance="d0"}
        values: 1x200
      # A stopped application, and one stray client that tries three times.
      - series: ticketing_token_connections{job="ticketing-e", instance="e0", application="shop", token="a"}
        values: 2x59 0x30
      - series: ticketing_handshakes_total{job="ticketing-e", instance="e0", outcome="wrong_token"}
        values: 0x62 3x27
      - series: ticketing_connections{job="ticketing-e", instance="e0"}
        values: 1x200
      # An application is stopped soon after a rotation, in which its handshakes failed for two minutes.
      - series: ticketing_token_connections{job="ticketing-f", instance="f0", application="shop", token="a"}
        values: 2x59 0x30
      - series: ticketing_handshakes_total{job="ticketing-f", instance="f0", outcome="wrong_token"}
        values: 0x52 9 18x36
      - series: ticketing_connections{job="ticketing-f", instance="f0"}
        values: 1x200
      # A stopped application, and a stray connection every ten minutes.
      - series: ticketing_token_connections{job="ticketing-g", instance="g0", application="shop", token="a"}
        values: 2x59 0x30
      - series: ticketing_handshakes_total{job="ticketing-g", instance="g0", outcome="wrong_token"}
        values: 0x49 1x9 2x9 3x9 4x10
      - series: ticketing_connections{job="ticketing-g", instance="g0"}
        values: 1x200
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[90m])', eval_time: 90m, exp_samples: [] }

  - name: a stopped and a deleted application, beside a scanner
    interval: 1m
    input_series:
      # Stopped at 25h, so its alert ends 12 hours later.
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x1499 0x720
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0+1x2220
      # Deleted from the rights file at 13h, so its alert ends a day later.
      - series: ticketing_token_connections{job="ticketing-b", instance="b0", application="shop", token="a"}
        values: 2x779 stale
      - series: ticketing_handshakes_total{job="ticketing-b", instance="b0", outcome="wrong_token"}
        values: 0+1x2220
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x2220
      - series: ticketing_connections{job="ticketing-b", instance="b0"}
        values: 1x2220
    promql_expr_test:
      - expr: *firing
        eval_time: 36h50m
        exp_samples:
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-a", application="shop"}'
            value: 1
          - labels: '{alertname="TicketingApplicationLockedOut", severity="warning", job="ticketing-b", application="shop"}'
            value: 1
      - { expr: *firing, eval_time: 37h, exp_samples: [] }

  - name: an application that is idle every night, beside a stale cron job
    interval: 1m
    input_series:
      - series: ticketing_token_connections{job="ticketing-a", instance="a0", application="shop", token="a"}
        values: 2x839 0x599 2x839 0x59
      - series: ticketing_handshakes_total{job="ticketing-a", instance="a0", outcome="wrong_token"}
        values: 0x1439 0+1x899
      - series: ticketing_connections{job="ticketing-a", instance="a0"}
        values: 1x2339
    promql_expr_test:
      - { expr: *firing, eval_time: 38h30m, exp_samples: [] }

  - name: acquires keep failing behind a long hold
    interval: 1m
    input_series:
      # A hung job, or home-made standbys that loop over short waits, which is a known false alarm.
      - series: ticketing_blocked_acquires_total{job="ticketing-a", instance="a0"}
        values: 0+14x15 210x9
      - series: ticketing_long_holds{job="ticketing-a", instance="a0"}
        values: 1x15 0x9
      # A long job with one caller a minute, a burst, and a crowded job of five minutes beside another long hold.
      - series: ticketing_blocked_acquires_total{job="ticketing-b", instance="b0"}
        values: 0+1x25
      - series: ticketing_long_holds{job="ticketing-b", instance="b0"}
        values: 1x25
      - series: ticketing_blocked_acquires_total{job="ticketing-c", instance="c0"}
        values: 0 500x24
      - series: ticketing_long_holds{job="ticketing-c", instance="c0"}
        values: 1x25
      - series: ticketing_blocked_acquires_total{job="ticketing-d", instance="d0"}
        values: 0+60x5 300x19
      - series: ticketing_long_holds{job="ticketing-d", instance="d0"}
        values: 2x5 1x19
      # Standbys and tries time out without being counted as blocked.
      - series: ticketing_acquires_total{job="ticketing-e", instance="e0", outcome="timed_out"}
        values: 0+60x25
      - series: ticketing_blocked_acquires_total{job="ticketing-e", instance="e0"}
        values: 0x25
      - series: ticketing_long_holds{job="ticketing-e", instance="e0"}
        values: 1x25
    promql_expr_test:
      - { expr: *firing, eval_time: 10m, exp_samples: [] }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - labels: '{alertname="TicketingKeyBlocked", severity="warning", job="ticketing-a"}'
            value: 1
      - { expr: *firing, eval_time: 18m, exp_samples: [] }

  - name: callers time out together behind a long hold
    # As on a real Prometheus, scrapes and evaluations don't coincide.
    interval: 25s
    input_series:
      # Eight workers with wait=120, and cron jobs on 20 machines every five minutes. The holders are stopped after 25 minutes.
      - series: ticketing_blocked_acquires_total{job="ticketing-a", instance="a0"}
        values: 0x4 8x4 16x4 24x4 32x4 40x4 48x4 56x4 64x4 72x4 80x4 88x4 96x14
      - series: ticketing_long_holds{job="ticketing-a", instance="a0"}
        values: 1x60 0x10
      - series: ticketing_blocked_acquires_total{job="ticketing-b", instance="b0"}
        values: 0 20x11 40x11 60x11 80x11 100x22
      - series: ticketing_long_holds{job="ticketing-b", instance="b0"}
        values: 1x60 0x10
    promql_expr_test:
      - { expr: *firing, eval_time: 10m, exp_samples: [] }
      - expr: *firing
        eval_time: 24m
        exp_samples:
          - labels: '{alertname="TicketingKeyBlocked", severity="warning", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingKeyBlocked", severity="warning", job="ticketing-b"}'
            value: 1
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="TicketingKeyBlocked", severity="warning", job="ticketing-a"}'
            value: 1
          - labels: '{alertname="TicketingKeyBlocked", severity="warning", job="ticketing-b"}'
            value: 1
      - { expr: *firing, eval_time: 28m, exp_samples: [] }

  - name: callers time out behind healthy jobs
    interval: 1m
    input_series:
      # A job runs for a minute in every five, and 20 callers give up each time.
      - series: ticketing_blocked_acquires_total{job="ticketing-a", instance="a0"}
        values: 0 20x4 40x4 60x4 80x4 100x4
      - series: ticketing_long_holds{job="ticketing-a", instance="a0"}
        values: 0 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3
      # The same, but the job takes four minutes, and a single active worker has a long hold all the time.
      - series: ticketing_blocked_acquires_total{job="ticketing-b", instance="b0"}
        values: 0 20x4 40x4 60x4 80x4 100x4
      - series: ticketing_long_holds{job="ticketing-b", instance="b0"}
        values: 1 2x3 1 2x3 1 2x3 1 2x3 1 2x3 1
      # A crowded job of eight minutes, beside that worker.
      - series: ticketing_blocked_acquires_total{job="ticketing-c", instance="c0"}
        values: 0+60x8 480x16
      - series: ticketing_long_holds{job="ticketing-c", instance="c0"}
        values: 2x8 1x16
      # A long job that is only crowded for its first eight minutes, and one whose callers retry once.
      - series: ticketing_blocked_acquires_total{job="ticketing-d", instance="d0"}
        values: 0+60x8 480x16
      - series: ticketing_long_holds{job="ticketing-d", instance="d0"}
        values: 1x25
      - series: ticketing_blocked_acquires_total{job="ticketing-e", instance="e0"}
        values: 0 20x4 40x19
      - series: ticketing_long_holds{job="ticketing-e", instance="e0"}
        values: 1x25
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[25m])', eval_time: 25m, exp_samples: [] }

  - name: a healthy long job is crowded for eight and a half minutes
    interval: 15s
    input_series:
      - series: ticketing_blocked_acquires_total{job="ticketing-a", instance="a0"}
        values: 0 0+15x34 510x65
      - series: ticketing_long_holds{job="ticketing-a", instance="a0"}
        values: 1x101
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[25m])', eval_time: 25m, exp_samples: [] }

  - name: an I/O thread is nearly always busy
    interval: 1m
    input_series:
      - series: ticketing_io_busy_seconds_total{job="ticketing-a", instance="a0"}
        values: 0+54x20 1080x5
      - series: ticketing_io_threads{job="ticketing-a", instance="a0"}
        values: 1x26
      # Two threads share more work than that.
      - series: ticketing_io_busy_seconds_total{job="ticketing-b", instance="b0"}
        values: 0+84x26
      - series: ticketing_io_threads{job="ticketing-b", instance="b0"}
        values: 2x26
      # A burst ends after 8 minutes.
      - series: ticketing_io_busy_seconds_total{job="ticketing-c", instance="c0"}
        values: 0+60x8 480x17
      - series: ticketing_io_threads{job="ticketing-c", instance="c0"}
        values: 1x26
    promql_expr_test:
      - { expr: *firing, eval_time: 8m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - labels: '{alertname="TicketingThreadsBusy", severity="warning", job="ticketing-a", instance="a0"}'
            value: 1
      - { expr: *firing, eval_time: 23m, exp_samples: [] }
