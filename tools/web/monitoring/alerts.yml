# Alerts on lockd-web's metrics. In prometheus.yml:
#   rule_files: [/usr/share/ringlock/alerts.yml]
# docs/operating.md, "Alarms", says what to do about each.
# Clusters are told apart by the label job or cluster. The name of each job begins with "ringlock".
groups:
  - name: ringlock
    rules:
      - alert: RinglockNoQuorum
        expr: ringlock_quorum == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} grants no locks: it is not with a majority of the votes"
          description: "Start the missing members, or repair the network between them. \"lockctl members\" names them."

      - alert: RinglockDown
        expr: ringlock_up == 0 or up{job=~"ringlock.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "lockd on {{ $labels.instance }} does not answer"
          description: "Look at \"systemctl status lockd\" and \"journalctl -u lockd\" there."

      - alert: RinglockNotReady
        expr: ringlock_ready == 0 and ringlock_quorum == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a quorum, and grants no locks"
          description: "\"lockctl ready\" there says why."

      - alert: RinglockMemberAbsent
        expr: max by (job, cluster, member) (ringlock_member_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Nobody hears member {{ $labels.member }}"
          description: "Start lockd there. If the machine is gone for good: lockctl members remove {{ $labels.member }}"

      - alert: RinglockNoSpareVote
        expr: ringlock_votes == ringlock_votes_needed and ringlock_votes_configured > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "When one more voting node fails, {{ $labels.instance }} grants no locks"
          description: "\"lockctl members\" shows whose vote is missing."

      - alert: RinglockNoVote
        expr: ringlock_voter == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no vote"
          description: "Its disk is new, lost or can not be written. \"lockctl status\" there says which, and what to do."

      - alert: RinglockRecordNotWritten
        expr: increase(ringlock_record_write_failures_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can not write its record"
          description: "Make room in /var/lib/lockd, or replace the disk. The vote comes back by itself."

      - alert: RinglockDiskSlow
        expr: ringlock_disk_sync_seconds > ringlock_lease_seconds / 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: the loss of another node can cost locks"
          description: "Take other load off the disk of /var/lib/lockd, or move the folder to a faster disk."

      - alert: RinglockRingUnstable
        expr: increase(ringlock_ring_changes_total[10m]) > 6
        labels: {severity: warning}
        annotations:
          summary: "The ring of {{ $labels.instance }} changes all the time"
          description: "\"lockctl why --all\" says for what reasons. Often it is a network that loses datagrams, or a machine without time."

      - alert: RinglockSessionsLost
        expr: increase(ringlock_sessions_lost_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Programs on {{ $labels.instance }} lost their locks"
          description: "Their node was out of touch for longer than the lease, or they were paused. See \"lockctl why --all\"."

      - alert: RinglockLeaseShort
        expr: ringlock_lease_left_seconds < 0.5 * ringlock_lease_seconds and ringlock_quorum == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Locks on {{ $labels.instance }} are renewed late"
          description: "The token takes too long to go round: look for an overloaded machine or network."

      - alert: RinglockRetransmissions
        expr: rate(ringlock_ring_packets_retransmitted_total[10m]) > 0.05 * rate(ringlock_ring_packets_sent_total[10m]) and rate(ringlock_ring_packets_sent_total[10m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The network of {{ $labels.instance }} loses more than 5 % of the ring's packets"
          description: "Look at its interface, its switch, and the size of datagrams (docs/networks.md)."

      # A member that sends nothing at all is left to RinglockMemberAbsent.
      - alert: RinglockMemberOnProbation
        expr: max by (job, cluster, member) (avg_over_time(ringlock_member_on_probation[5m]) > 0.5 and on (job, cluster, instance, member) min_over_time(ringlock_link_loss_ratio{direction="in"}[2m]) < 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.member }} is sick, and the others keep it out of the ring"
          description: "Run \"lockctl why\" on a healthy node. Check the member for packet loss, CPU limits, swapping and restarts."

      - alert: RinglockLinkLossy
        expr: avg_over_time(ringlock_link_loss_ratio{direction="in"}[5m]) > 0.1 and min_over_time(ringlock_link_loss_ratio{direction="in"}[2m]) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses more than 10 % of the heartbeats of member {{ $labels.member }}"
          description: "\"lockctl status\" shows the loss on each link. Check the network between the two nodes, and their load."

      - alert: RinglockStrangeDatagrams
        expr: sum by (job, cluster, instance, reason) (increase(ringlock_datagrams_refused_total{reason=~"forged|wrong_key_id|wrong_cipher|unknown_sender"}[5m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses datagrams: {{ $labels.reason }}"
          description: "A node has another key or cipher, or somebody else sends to the port of lockd. The log of lockd names the address."

      - alert: RinglockNetworkLinkBroken
        expr: ringlock_network_link_broken == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach member {{ $labels.member }} over network {{ $labels.link }}"
          description: "Repair this network before the other one fails too. \"lockctl members\" shows the addresses."

      - alert: RinglockReloadFailed
        expr: ringlock_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "lockd on {{ $labels.instance }} could not reload its configuration or its keys"
          description: "It would not start again with these files. Correct what its log names, and reload it."

      - alert: RinglockAgentCertificateExpires
        expr: ringlock_agent_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of an agent of {{ $labels.instance }}, or of their authority, expires within 14 days"
          description: "The log of lockd names it. Update that agent, so that it renews its certificate by itself."

      - alert: RinglockAgentsRefused
        expr: increase(ringlock_agents_refused_total[5m]) > 50
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing connections at its port for agents"
          description: "An agent is banned or has a wrong certificate, or somebody else connects. The log of lockd names the address."

      - alert: RinglockVersionsDiffer
        expr: count by (job, cluster) (count by (job, cluster, version) (ringlock_member_info unless ignoring (version) ringlock_member_up == 0)) > 1
        for: 6h
        labels: {severity: info}
        annotations:
          summary: "The members have run different versions for hours"
          description: "Update the others: new features wait for all members."
