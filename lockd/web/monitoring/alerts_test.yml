# promtool test rules alerts_test.yml: each alert fires when it has to, and a healthy cluster has none.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster
    interval: 1m
    input_series:
      - {series: 'ringlock_up{instance="a"}', values: "1x60"}
      - {series: 'ringlock_quorum{instance="a"}', values: "1x60"}
      - {series: 'ringlock_ready{instance="a"}', values: "1x60"}
      - {series: 'ringlock_other_cluster_heard{instance="a"}', values: "0x60"}
      - {series: 'ringlock_voter{instance="a"}', values: "1x60"}
      - {series: 'ringlock_votes{instance="a"}', values: "3x60"}
      - {series: 'ringlock_votes_needed{instance="a"}', values: "2x60"}
      - {series: 'ringlock_votes_configured{instance="a"}', values: "3x60"}
      - {series: 'ringlock_member_up{instance="a",member="2"}', values: "1x60"}
      - {series: 'ringlock_sessions_lost_total{instance="a"}', values: "5x60"}
      - {series: 'ringlock_locks_lost_total{instance="a"}', values: "7x60"}
      - {series: 'ringlock_oldest_holder_seconds{instance="a"}', values: "21600+60x60"}
      - {series: 'ringlock_oldest_waiter_seconds{instance="a"}', values: "0+30x60"}
      - {series: 'ringlock_ring_changes_total{instance="a"}', values: "1+0.1x60"}
      - {series: 'ringlock_lease_left_seconds{instance="a"}', values: "1.7x60"}
      - {series: 'ringlock_lease_seconds{instance="a"}', values: "1.8x60"}
      - {series: 'ringlock_ring_packets_sent_total{instance="a"}', values: "0+6000x60"}
      - {series: 'ringlock_ring_packets_retransmitted_total{instance="a"}', values: "0+6x60"}
      - {series: 'ringlock_member_on_probation{instance="a",member="2"}', values: "0x60"}
      - {series: 'ringlock_link_loss_ratio{instance="a",member="2",direction="in"}', values: "0.02x60"}
    promql_expr_test:
      - {expr: "count(ALERTS)", eval_time: 59m, exp_samples: []}

  - name: a cold start raises an alert for a quarter of an hour, although all counters are new
    interval: 1m
    input_series:
      - {series: 'ringlock_table_lost_timestamp_seconds{instance="a"}', values: "0x9 600x50"}
      - {series: 'ringlock_table_lost_timestamp_seconds{instance="b"}', values: "0x60"}
    promql_expr_test:
      - {expr: "count(ALERTS)", eval_time: 9m, exp_samples: []}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{labels: '{alertname="RinglockTableLost"}', value: 1}]
      - {expr: "count(ALERTS)", eval_time: 26m, exp_samples: []}

  - name: a member that is switched off for a while is not sick
    interval: 1m
    input_series:
      - {series: 'ringlock_member_on_probation{instance="a",member="2"}', values: "0x10 1x30 0x30"}
      - {series: 'ringlock_link_loss_ratio{instance="a",member="2",direction="in"}', values: "0x10 1x30 0x30"}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertstate="firing"}[70m]))', eval_time: 70m, exp_samples: []}

  - name: requested changes raise no alert
    interval: 1m
    input_series:
      - {series: 'ringlock_ring_changes_total{job="ringlock",instance="a"}', values: "0+5x30 150x40"}
      - {series: 'ringlock_ring_unplanned_changes_total{job="ringlock",instance="a"}', values: "0x70"}
      - {series: 'ringlock_agents_refused_total{job="ringlock",instance="a"}', values: "0+60x70"}
      - {series: 'ringlock_agents_refused_banned_total{job="ringlock",instance="a"}', values: "0+60x70"}
      - {series: 'ringlock_disk_writable{job="ringlock",instance="a"}', values: "1x70"}
    promql_expr_test:
      - {expr: 'count(max_over_time(ALERTS{alertstate="firing"}[70m]))', eval_time: 70m, exp_samples: []}

  - name: faults are noticed among requested changes
    interval: 1m
    input_series:
      - {series: 'ringlock_ring_changes_total{job="ringlock",instance="a"}', values: "0+5x30"}
      - {series: 'ringlock_ring_unplanned_changes_total{job="ringlock",instance="a"}', values: "0+1x30"}
      - {series: 'ringlock_agents_refused_total{job="ringlock",instance="a"}', values: "0+120x30"}
      - {series: 'ringlock_agents_refused_banned_total{job="ringlock",instance="a"}', values: "0+60x30"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="RinglockAgentsRefused"}', value: 1}
          - {labels: '{alertname="RinglockRingUnstable"}', value: 1}

  - name: a fencing service that has stopped or cannot fence is reported, and a cluster without one is not
    interval: 1m
    input_series:
      - {series: 'ringlock_fencers{cluster="stopped",instance="a"}', values: "3x5 1x20"}
      - {series: 'ringlock_fencers{cluster="reboot",instance="a"}', values: "3x5 2x20"}
      - {series: 'ringlock_fencers{cluster="manual",instance="a"}', values: "0x25"}
      - {series: 'ringlock_fencer_problem{instance="a",service="1",target="3",problem="lying"}', values: "1x25"}
      - {series: 'ringlock_fencer_problem{instance="b",service="2",target="3",problem="lying"}', values: "1x25"}
    promql_expr_test:
      - expr: count by (alertname, cluster, target) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="RinglockFencerAbsent",cluster="stopped"}', value: 1}
          - {labels: '{alertname="RinglockFencerProblem",target="3"}', value: 1}

  - name: each lasting failure has one alert, which names its command
    interval: 1m
    input_series:
      - {series: 'ringlock_failure_info{instance="a",failure="7",cause="lost",stage="fencing",machine="node 3"}', values: "1x10"}
      - {series: 'ringlock_failure_info{instance="a",failure="8",cause="died",stage="repair",machine="an agent"}', values: "1x10"}
      - {series: 'ringlock_failure_info{instance="a",failure="9",cause="cold_start",stage="repair",machine="all machines"}', values: "1x10"}
      - {series: 'ringlock_failure_info{instance="b",failure="7",cause="lost",stage="fencing",machine="node 3"}', values: "1x10"}
      - {series: 'ringlock_failure_info{instance="a",failure="10",cause="lost",stage="lease",machine="node 2"}', values: "1x10"}
      - {series: 'ringlock_failure_info{instance="a",failure="11",cause="lost",stage="fencing",machine="node 2"}', values: "_x9 1 1"}
    alert_rule_test:
      - alertname: RinglockFencingAwaited
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, failure: "7", cause: lost, stage: fencing, machine: node 3}
            exp_annotations:
              summary: "Failure 7 (lost) of a holder on node 3 retains locks until the holder is confirmed to be harmless"
              description: "\"lockctl failures show 7\" names the holder. Fence its machine, or make sure that it has stopped. Then run: lockctl failures confirm 7"
      - alertname: RinglockRepairAwaited
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, failure: "8", cause: died, stage: repair, machine: an agent}
            exp_annotations:
              summary: "Failure 8 (died) of a holder on an agent retains locks until the data is repaired"
              description: "\"lockctl failures show 8\" lists the locks. Start the recovery program, or repair the data yourself and run: lockctl failures recovered 8"
      - alertname: RinglockLockspaceClosed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, failure: "9", cause: cold_start, stage: repair, machine: all machines}
            exp_annotations:
              summary: "A retaining lockspace grants only recovery requests after a cold start (failure 9)"
              description: "\"lockctl failures show 9\" names the lockspace. Make sure that all earlier holders have stopped, check the data, and run: lockctl failures recovered 9"

  - name: clusters are judged separately, and the version of an absent member does not count
    interval: 1m
    input_series:
      - {series: 'ringlock_member_up{job="ringlock-a",instance="a",member="3"}', values: "0x430"}
      - {series: 'ringlock_member_up{job="ringlock-b",instance="b",member="3"}', values: "1x430"}
      - {series: 'ringlock_member_up{job="ringlock-b",cluster="c",instance="c",member="3"}', values: "0x430"}
      - {series: 'ringlock_member_info{job="ringlock-a",instance="a",member="1",version="2"}', values: "1x430"}
      - {series: 'ringlock_member_info{job="ringlock-a",instance="a",member="3",version="1"}', values: "1x430"}
      - {series: 'ringlock_member_info{job="ringlock-b",instance="b",member="3",version="3"}', values: "1x430"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples:
          - {labels: '{alertname="RinglockMemberAbsent"}', value: 2}

  - name: lost locks raise one alert for the cluster, which ends by itself
    interval: 1m
    input_series:
      - {series: 'ringlock_locks_lost_total{job="ringlock",instance="a"}', values: "0x9 1x20"}
      - {series: 'ringlock_locks_lost_total{job="ringlock",instance="b"}', values: "4x9 6x20"}
    promql_expr_test:
      - {expr: "count(ALERTS)", eval_time: 9m, exp_samples: []}
      - expr: ALERTS
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="RinglockLocksLost",alertstate="firing",job="ringlock",severity="warning"}', value: 1}
      - {expr: "count(ALERTS)", eval_time: 20m, exp_samples: []}

  - name: an election only informs, once for the cluster, and the outdated table of a minority does not count
    interval: 1m
    input_series:
      - {series: 'ringlock_quorum{job="ringlock-a",instance="a"}', values: "1x10"}
      - {series: 'ringlock_oldest_holder_seconds{job="ringlock-a",instance="a"}', values: "90000+60x10"}
      - {series: 'ringlock_oldest_waiter_seconds{job="ringlock-a",instance="a"}', values: "4000+60x10"}
      - {series: 'ringlock_quorum{job="ringlock-a",instance="b"}', values: "1x10"}
      - {series: 'ringlock_oldest_holder_seconds{job="ringlock-a",instance="b"}', values: "90000+60x10"}
      - {series: 'ringlock_oldest_waiter_seconds{job="ringlock-a",instance="b"}', values: "4000+60x10"}
      - {series: 'ringlock_quorum{job="ringlock-b",instance="c"}', values: "0x10"}
      - {series: 'ringlock_oldest_holder_seconds{job="ringlock-b",instance="c"}', values: "90000+60x10"}
      - {series: 'ringlock_oldest_waiter_seconds{job="ringlock-b",instance="c"}', values: "4000+60x10"}
    promql_expr_test:
      - expr: ALERTS{alertname=~"RinglockOld.*"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="RinglockOldHolder",alertstate="firing",job="ringlock-a",severity="info"}', value: 1}
          - {labels: 'ALERTS{alertname="RinglockOldWaiter",alertstate="firing",job="ringlock-a",severity="info"}', value: 1}

  - name: everything is wrong
    interval: 1m
    input_series:
      - {series: 'ringlock_up{instance="gone"}', values: "0x430"}
      - {series: 'ringlock_quorum{instance="a"}', values: "0x430"}
      - {series: 'ringlock_quorum{instance="b"}', values: "1x430"}
      - {series: 'ringlock_ready{instance="b"}', values: "0x430"}
      - {series: 'ringlock_voter{instance="b"}', values: "0x430"}
      - {series: 'ringlock_votes{instance="b"}', values: "2x430"}
      - {series: 'ringlock_votes_needed{instance="b"}', values: "2x430"}
      - {series: 'ringlock_votes_configured{instance="b"}', values: "3x430"}
      - {series: 'ringlock_member_up{instance="b",member="3"}', values: "0x430"}
      - {series: 'ringlock_member_info{instance="b",member="2",version="1"}', values: "1x430"}
      - {series: 'ringlock_member_info{instance="b",member="4",version="2"}', values: "1x430"}
      - {series: 'ringlock_network_link_broken{instance="b",member="2",link="2"}', values: "1x430"}
      - {series: 'ringlock_other_cluster_heard{instance="b"}', values: "1x430"}
      - {series: 'ringlock_reload_failed{instance="b"}', values: "1x430"}
      - {series: 'ringlock_web_reload_failed{instance="b"}', values: "1x430"}
      - {series: 'ringlock_web_certificate_expiry_timestamp_seconds{instance="b"}', values: "86400x430"}
      - {series: 'ringlock_agent_certificate_expiry_timestamp_seconds{instance="b"}', values: "86400x430"}
      - {series: 'ringlock_agents_refused_total{instance="b"}', values: "0+60x430"}
      - {series: 'ringlock_agents_refused_banned_total{instance="b"}', values: "0x430"}
      - {series: 'ringlock_record_write_failures_total{instance="b"}', values: "0+1x430"}
      - {series: 'ringlock_disk_sync_seconds{instance="b"}', values: "2x430"}
      - {series: 'ringlock_ring_changes_total{instance="b"}', values: "0+2x430"}
      - {series: 'ringlock_ring_unplanned_changes_total{instance="b"}', values: "0+1x430"}
      - {series: 'ringlock_disk_writable{instance="b"}', values: "0x430"}
      - {series: 'ringlock_sessions_lost_total{instance="b"}', values: "0+1x430"}
      - {series: 'ringlock_locks_lost_total{instance="b"}', values: "0+1x430"}
      - {series: 'ringlock_oldest_holder_seconds{instance="b"}', values: "86400+60x430"}
      - {series: 'ringlock_oldest_waiter_seconds{instance="b"}', values: "0+60x430"}
      - {series: 'ringlock_lease_left_seconds{instance="b"}', values: "0.2x430"}
      - {series: 'ringlock_lease_seconds{instance="b"}', values: "1.8x430"}
      - {series: 'ringlock_ring_packets_sent_total{instance="b"}', values: "0+6000x430"}
      - {series: 'ringlock_ring_packets_retransmitted_total{instance="b"}', values: "0+600x430"}
      - {series: 'ringlock_datagrams_refused_total{instance="b",reason="forged"}', values: "0+60x430"}
      - {series: 'ringlock_member_on_probation{instance="b",member="3"}', values: "1x430"}
      - {series: 'ringlock_link_loss_ratio{instance="b",member="3",direction="in"}', values: "0.75x430"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples:
          - {labels: '{alertname="RinglockAgentCertificateExpires"}', value: 1}
          - {labels: '{alertname="RinglockAgentsRefused"}', value: 1}
          - {labels: '{alertname="RinglockNetworkLinkBroken"}', value: 1}
          - {labels: '{alertname="RinglockReloadFailed"}', value: 1}
          - {labels: '{alertname="RinglockDiskNotWritable"}', value: 1}
          - {labels: '{alertname="RinglockDiskSlow"}', value: 1}
          - {labels: '{alertname="RinglockDown"}', value: 1}
          - {labels: '{alertname="RinglockLeaseShort"}', value: 1}
          - {labels: '{alertname="RinglockLinkLossy"}', value: 1}
          - {labels: '{alertname="RinglockLocksLost"}', value: 1}
          - {labels: '{alertname="RinglockMemberAbsent"}', value: 1}
          - {labels: '{alertname="RinglockMemberOnProbation"}', value: 1}
          - {labels: '{alertname="RinglockNoQuorum"}', value: 1}
          - {labels: '{alertname="RinglockNoSpareVote"}', value: 1}
          - {labels: '{alertname="RinglockNoVote"}', value: 1}
          - {labels: '{alertname="RinglockNotReady"}', value: 1}
          - {labels: '{alertname="RinglockOldHolder"}', value: 1}
          - {labels: '{alertname="RinglockOldWaiter"}', value: 1}
          - {labels: '{alertname="RinglockRecordNotWritten"}', value: 1}
          - {labels: '{alertname="RinglockRetransmissions"}', value: 1}
          - {labels: '{alertname="RinglockRingChangesPersist"}', value: 1}
          - {labels: '{alertname="RinglockRingUnstable"}', value: 1}
          - {labels: '{alertname="RinglockSessionsLost"}', value: 1}
          - {labels: '{alertname="RinglockStrangeDatagrams"}', value: 1}
          - {labels: '{alertname="RinglockTwoClusters"}', value: 1}
          - {labels: '{alertname="RinglockVersionsDiffer"}', value: 1}
          - {labels: '{alertname="RinglockWebCertificateExpires"}', value: 1}
          - {labels: '{alertname="RinglockWebReloadFailed"}', value: 1}
