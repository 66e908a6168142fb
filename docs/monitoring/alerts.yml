# Alarms for Prometheus: list this file under rule_files, and give the job that reads the peers the name chorus.
groups:
  - name: chorus
    rules:
      - alert: ChorusPeerDown
        expr: up{job="chorus"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          fix: "peer status, on its host"
      - alert: ChorusKeysWithoutMajority
        expr: chorus_store_unavailable_shards > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards of {{ $labels.instance }} can be neither read nor written"
          fix: "peer doctor names the peers to start"
      - alert: ChorusZoneAway
        expr: chorus_ring_zone_peers == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no peer of zone {{ $labels.zone }}"
          fix: "peer doctor; stop no peer in other zones meanwhile"
      - alert: ChorusNoLeader
        expr: chorus_ordered_replicas{state="leaderless"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no leader serves {{ $value }} logs of ordered namespaces at {{ $labels.instance }}"
          fix: "peer doctor names the namespaces"
      - alert: ChorusReplicaBehind
        expr: sum without (state) (chorus_ordered_replicas{state=~"behind|copying|paused|damaged"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas of ordered namespaces at {{ $labels.instance }} are not up to date"
          fix: "peer doctor says why; stop no other peer meanwhile"
      - alert: ChorusReplicasDiffer
        expr: sum without (state) (chorus_ordered_replicas{state=~"differs|disputed"}) > 0 or increase(chorus_ordered_differences_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "a replica of ordered namespaces at {{ $labels.instance }} has differed from the others"
          fix: "peer doctor says whether it was replaced; check the memory and the disk of that machine"
      - alert: ChorusLeadersChangeOften
        expr: increase(chorus_ordered_leader_changes_total[15m]) > 20 * sum without (state) (chorus_ordered_replicas)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the logs of {{ $labels.instance }} change their leaders more than once a minute"
          fix: "peer doctor, to find a slow disk or a bad network"
      - alert: ChorusTableOrStreamFails
        expr: chorus_state_failing > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} {{ $labels.kind }} of {{ $labels.instance }} are damaged or stuck"
          fix: "peer doctor names them"
      - alert: ChorusRefusesKeys
        expr: chorus_store_refuses_keys > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses new keys: its disk or its quota is full, or its disk fails"
          fix: "peer doctor says which"
      - alert: ChorusClientCallsFail
        expr: sum without (op, result) (rate(chorus_client_operation_seconds_count{result="error"}[5m])) > 0.05 * sum without (op, result) (rate(chorus_client_operation_seconds_count[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "more than one in twenty calls of {{ $labels.protocol }} clients at {{ $labels.instance }} get no answer"
          fix: "peer doctor"
      - alert: ChorusKeysLackCopies
        expr: chorus_store_under_replicated_keys > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} keys of {{ $labels.instance }} lack a copy for 15 minutes"
          fix: "peer doctor names the peers that are missing"
      - alert: ChorusRingDisagrees
        expr: chorus_ring_agree < chorus_ring_of
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "peers near {{ $labels.instance }} see another ring"
          fix: "peer ring, at both"
      - alert: ChorusDiskFillsUp
        expr: chorus_disk_free_bytes < 1e9 or predict_linear(chorus_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} has less than 1 GB free, or will be full within a day"
          fix: "free some, add a peer, or set peer run --quota"
      - alert: ChorusQuotaNearlyUsed
        expr: chorus_store_bytes > 0.9 * chorus_store_quota_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used nine tenths of its quota"
          fix: "peer run --quota, or another peer"
      - alert: ChorusNoRoomForShards
        expr: chorus_store_short_of_room == 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of room, and no other peer can take its shards"
          fix: "peer doctor says why; add a peer with room"
      - alert: ChorusBackupFails
        expr: increase(chorus_backup_runs_total{op="backup", result="error"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a backup at {{ $labels.instance }} has failed"
          fix: "the log of the peer says why; then peer backup again"
      # This one is silent in a ring that has made no backup for a week.
      - alert: ChorusBackupIsOld
        expr: time() - max(max_over_time(chorus_backup_success_timestamp_seconds[7d]) > 0) > 2 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "the last backup is {{ $value | humanizeDuration }} old"
          fix: "peer backup"
      - alert: ChorusPassEnds
        expr: chorus_pass_expires_timestamp_seconds - time() < 7 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "the pass of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          fix: "peer invite (at an inviter), then peer run --join TOKEN in a new home"
      - alert: ChorusDeletesHeldUp
        expr: chorus_store_delete_blockers > 0 and chorus_store_waiting_deletes > 10000
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps deleted keys for {{ $value }} peers that are away"
          fix: "peer status names them: start them, or peer forget"
      - alert: ChorusDiskDamaged
        expr: sum without (kind) (increase(chorus_disk_damage_total[1d])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damage on its disk within the last day"
          fix: "peer verify, to find more; check the disk (smartctl -a, dmesg) and the memory"
      - alert: ChorusDamageNotRepaired
        expr: chorus_scrub_unrepaired_values > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} damaged values of {{ $labels.instance }} have not been replaced by good copies"
          fix: "start the peers that are down; peer verify names the values. Remove no data folder"
      - alert: ChorusScrubOverdue
        expr: chorus_scrub_age_seconds > 2 * chorus_scrub_period_seconds and chorus_scrub_period_seconds > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not read all its data for {{ $value | humanizeDuration }}"
          fix: "peer verify; a higher peer run --scrub-rate"
      - alert: ChorusDiskSlow
        expr: histogram_quantile(0.99, rate(chorus_stage_seconds_bucket{stage="disk.sync"}[10m])) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "one in a hundred syncs of {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          fix: "peer times, to compare the peers' disks"
      - alert: ChorusPeerOverloaded
        expr: histogram_quantile(0.99, rate(chorus_stage_seconds_bucket{stage="late"}[10m])) > 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "work of {{ $labels.instance }} waits {{ $value | humanizeDuration }} for a processor"
          fix: "peer run --workers, or fewer other programs on its host"
      - alert: ChorusFilesRunOut
        expr: process_open_fds{job="chorus"} > 0.8 * process_max_fds{job="chorus"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has opened four fifths of the files that it may"
          fix: "raise ulimit -n, or LimitNOFILE of the service"
      - alert: ChorusPanics
        expr: increase(chorus_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a request at {{ $labels.instance }} has met a bug"
          fix: "restart the peer, and report the stack in its log"
