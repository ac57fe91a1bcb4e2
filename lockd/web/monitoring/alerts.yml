# Alerts on lockd-web's metrics. In prometheus.yml:
#   rule_files: [/usr/share/ringlock/alerts.yml]
# docs/operating.md, "Alerts", says what to do about each.
# The label job or cluster distinguishes clusters. Each job name must begin with "ringlock".
groups:
  - name: ringlock
    rules:
      - alert: RinglockNoQuorum
        expr: ringlock_quorum == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum and is not granting locks"
          description: "Start the missing members, or repair the network between them. \"lockctl members\" lists them."

      - alert: RinglockTwoClusters
        expr: ringlock_other_cluster_heard == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hears a second cluster, which may grant the same locks"
          description: "Run \"lockctl doctor\" on that node, and stop the cluster that should not exist."

      - alert: RinglockDown
        expr: ringlock_up == 0 or up{job=~"ringlock.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "lockd on {{ $labels.instance }} is not responding"
          description: "Check \"systemctl status lockd\" and \"journalctl -u lockd\" on that node."

      - alert: RinglockNotReady
        expr: ringlock_ready == 0 and ringlock_quorum == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a quorum but is not granting locks"
          description: "Run \"lockctl ready\" on that node to see the reason."

      - alert: RinglockMemberAbsent
        expr: max by (job, cluster, member) (ringlock_member_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} is unreachable from all nodes"
          description: "Start lockd on that member. If the machine is permanently gone, run: lockctl members remove {{ $labels.member }}"

      - alert: RinglockNoSpareVote
        expr: ringlock_votes == ringlock_votes_needed and ringlock_votes_configured > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will stop granting locks if one more voting node fails"
          description: "Run \"lockctl members\" to see which votes are missing."

      - alert: RinglockNoVote
        expr: ringlock_voter == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no vote"
          description: "The node's disk is new, lost or not writable. Run \"lockctl status\" on that node to see the cause and the remedy."

      - alert: RinglockRecordNotWritten
        expr: increase(ringlock_record_write_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its voting record"
          description: "Free some space in /var/lib/lockd, or replace the disk. The node then regains its vote automatically."

      - alert: RinglockDiskNotWritable
        expr: ringlock_disk_writable == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its state directory, so lockd could not restart there"
          description: "Do not restart lockd. Free some space in /var/lib/lockd, or repair the disk. \"lockctl doctor\" shows the error."

      - alert: RinglockDiskSlow
        expr: ringlock_disk_sync_seconds > ringlock_lease_seconds / 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow, so locks may be lost if another node fails"
          description: "Reduce other load on the disk that holds /var/lib/lockd, or move the directory to a faster disk."

      - alert: RinglockRingUnstable
        expr: increase(ringlock_ring_unplanned_changes_total[10m]) > 6
        labels: {severity: warning}
        annotations:
          summary: "The ring of {{ $labels.instance }} is changing frequently"
          description: "Run \"lockctl why --all\" to see the reasons. Common causes are packet loss and a machine that is starved of CPU time."

      - alert: RinglockRingChangesPersist
        expr: increase(ringlock_ring_changes_total[10m]) - increase(ringlock_ring_unplanned_changes_total[10m]) > 6
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The ring of {{ $labels.instance }} has been changing on request for two hours"
          description: "Run \"lockctl why --all\". Look for a script or a supervisor that keeps restarting lockd or changing the rules."

      - alert: RinglockSessionsLost
        expr: increase(ringlock_sessions_lost_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Programs on {{ $labels.instance }} lost their locks"
          description: "Their node was unreachable for longer than the lease, or the programs were paused. See \"lockctl why --all\"."

      # Unlike RinglockSessionsLost, this also covers the programs of a node that has failed.
      - alert: RinglockLocksLost
        expr: sum by (job, cluster) (increase(ringlock_locks_lost_total[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Locks were lost, so the work that they protected may have been interrupted"
          description: "Search the lockd logs for \"lock lost\", which names each lock and the cause. A job with a longer lease (lockctl run --lease) survives longer outages."

      # The counters of lost locks restart with the daemons, so they miss this case.
      - alert: RinglockTableLost
        expr: time() - max by (job, cluster) (ringlock_table_lost_timestamp_seconds > 0) < 900
        labels: {severity: critical}
        annotations:
          summary: "The cluster has started cold, so all locks were lost"
          description: "No node had kept or saved the lock table. Check the jobs that were running. \"lockctl cold-start\" shows when locks are granted again."

      # Time alone ends none of these three. The delays leave room for automatic fencing and repair.
      - alert: RinglockFencingAwaited
        expr: max by (job, cluster, failure, cause, stage, machine) (ringlock_failure_info{stage="fencing", cause!="cold_start"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Failure {{ $labels.failure }} ({{ $labels.cause }}) of a holder on {{ $labels.machine }} retains locks until the holder is confirmed to be harmless"
          description: "\"lockctl failures show {{ $labels.failure }}\" names the holder. Fence its machine, or make sure that it has stopped. Then run: lockctl failures confirm {{ $labels.failure }}"

      - alert: RinglockRepairAwaited
        expr: max by (job, cluster, failure, cause, stage, machine) (ringlock_failure_info{stage="repair", cause!="cold_start"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Failure {{ $labels.failure }} ({{ $labels.cause }}) of a holder on {{ $labels.machine }} retains locks until the data is repaired"
          description: "\"lockctl failures show {{ $labels.failure }}\" lists the locks. Start the recovery program, or repair the data yourself and run: lockctl failures recovered {{ $labels.failure }}"

      - alert: RinglockLockspaceClosed
        expr: max by (job, cluster, failure, cause, stage, machine) (ringlock_failure_info{stage!="lease", cause="cold_start"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A retaining lockspace grants only recovery requests after a cold start (failure {{ $labels.failure }})"
          description: "\"lockctl failures show {{ $labels.failure }}\" names the lockspace. Make sure that all earlier holders have stopped, check the data, and run: lockctl failures recovered {{ $labels.failure }}"

      # Fencing is optional, so this alert needs a service that ran during the last week.
      - alert: RinglockFencerAbsent
        expr: max by (job, cluster) (ringlock_fencers) < 2 and max by (job, cluster) (ringlock_fencers) < max by (job, cluster) (max_over_time(ringlock_fencers[7d]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The number of fencing services has fallen to {{ $value }}"
          description: "The locks of a failed node may have to wait for a person. \"lockctl doctor\" names the nodes without lockd-fencer."

      - alert: RinglockFencerProblem
        expr: max by (job, cluster, target, problem) (ringlock_fencer_problem)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.target }} cannot be fenced ({{ $labels.problem }})"
          description: "Correct its entry or its device. \"lockd-fencer --check-agents\" shows the cause."

      # A leader or a service is an old holder by design, and its standbys are old waiters. List their locks in the parameter
      # "ignore" of the scrape job, or they hide all others. You can then lower the thresholds and raise the severity.
      - alert: RinglockOldHolder
        expr: max by (job, cluster) (ringlock_oldest_holder_seconds and ringlock_quorum == 1) > 24 * 3600
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "A lock has been held for {{ $value | humanizeDuration }}"
          description: "\"lockctl top\" shows how long each lock has been held. If a holder hangs, free its lock with \"lockctl revoke NAME\". If it is a service or a leader, add the lock to the parameter \"ignore\" of the scrape job."

      - alert: RinglockOldWaiter
        expr: max by (job, cluster) (ringlock_oldest_waiter_seconds and ringlock_quorum == 1) > 3600
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "A program has been waiting for a lock for {{ $value | humanizeDuration }}"
          description: "\"lockctl ls\" shows which locks have waiters, and \"lockctl why NAME\" shows what blocks them. If the holder hangs, free its lock with \"lockctl revoke NAME\". If the waiter is a standby, add the lock to the parameter \"ignore\" of the scrape job."

      - alert: RinglockLeaseShort
        expr: ringlock_lease_left_seconds < 0.5 * ringlock_lease_seconds and ringlock_quorum == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Leases on {{ $labels.instance }} are being renewed late"
          description: "Token rotation is too slow. Check for an overloaded machine or network."

      - alert: RinglockRetransmissions
        expr: rate(ringlock_ring_packets_retransmitted_total[10m]) > 0.05 * rate(ringlock_ring_packets_sent_total[10m]) and rate(ringlock_ring_packets_sent_total[10m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The network of {{ $labels.instance }} is losing more than 5 % of the ring's packets"
          description: "Check the node's network interface, its switch and the datagram size (docs/operate/networks.md)."

      # A member that sends nothing at all is left to RinglockMemberAbsent.
      - alert: RinglockMemberOnProbation
        expr: max by (job, cluster, member) (avg_over_time(ringlock_member_on_probation[5m]) > 0.5 and on (job, cluster, instance, member) min_over_time(ringlock_link_loss_ratio{direction="in"}[2m]) < 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} is unhealthy and is being kept out of the ring"
          description: "Run \"lockctl why\" on a healthy node. Check the member for packet loss, CPU limits, swapping and restarts."

      - alert: RinglockLinkLossy
        expr: avg_over_time(ringlock_link_loss_ratio{direction="in"}[5m]) > 0.1 and min_over_time(ringlock_link_loss_ratio{direction="in"}[2m]) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is missing more than 10 % of the heartbeats from member {{ $labels.member }}"
          description: "\"lockctl status\" shows the loss on each link. Check the network between the two nodes, and their load."

      - alert: RinglockStrangeDatagrams
        expr: sum by (job, cluster, instance, reason) (increase(ringlock_datagrams_refused_total{reason=~"forged|wrong_key_id|wrong_cipher|unknown_sender"}[5m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is rejecting datagrams: {{ $labels.reason }}"
          description: "A node has a different key or cipher, or an unknown sender is using lockd's port. The lockd log shows the address."

      - alert: RinglockNetworkLinkBroken
        expr: ringlock_network_link_broken == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach member {{ $labels.member }} over network {{ $labels.link }}"
          description: "Repair this network before the other one fails too. \"lockctl members\" shows the addresses."

      - alert: RinglockReloadFailed
        expr: ringlock_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "lockd on {{ $labels.instance }} could not reload its configuration or its keys"
          description: "lockd would fail to restart with these files. Fix the error shown in its log, then reload it."

      - alert: RinglockWebReloadFailed
        expr: ringlock_web_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "lockd-web on {{ $labels.instance }} could not reload its certificates or its callers"
          description: "lockd-web would fail to restart with these files. Fix the error shown in its log, then reload it."

      - alert: RinglockWebCertificateExpires
        expr: ringlock_web_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of lockd-web on {{ $labels.instance }} expires within 14 days"
          description: "Renew the certificate, then reload lockd-web."

      - alert: RinglockAgentCertificateExpires
        expr: ringlock_agent_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of an agent of {{ $labels.instance }}, or of the agents' CA, expires within 14 days"
          description: "The lockd log identifies the certificate, and says how to replace it."

      # A banned agent keeps trying, which is expected.
      - alert: RinglockAgentsRefused
        expr: increase(ringlock_agents_refused_total[5m]) - increase(ringlock_agents_refused_banned_total[5m]) > 50
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing connections on its agent port"
          description: "An agent has an invalid certificate, or an unknown client is connecting. The lockd log shows the address."

      - alert: RinglockVersionsDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (ringlock_member_info unless ignoring (version) ringlock_member_up == 0)) > 1
        for: 6h
        labels: {severity: info}
        annotations:
          summary: "The members have been running different versions for hours"
          description: "Upgrade the remaining members. New features are available only when all members support them."
