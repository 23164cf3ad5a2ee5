# `promtool test rules`: node a has every fault and node b none.
rule_files: [../../monitoring/prometheus-rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="lattice-a",instance="a"}', values: '0+0x70'}
      - {series: 'up{job="lattice-b",instance="b"}', values: '1+0x70'}
      - {series: 'lattice_raft_leaderless{job="lattice-a",instance="a"}', values: '1+0x70'}
      - {series: 'lattice_raft_leaderless{job="lattice-b",instance="b"}', values: '0+0x70'}
      - {series: 'lattice_partitions_under_replicated{job="lattice-a",instance="a"}', values: '2+0x70'}
      - {series: 'lattice_partitions_under_replicated{job="lattice-b",instance="b"}', values: '0+0x70'}
      - {series: 'lattice_disk_full{job="lattice-a",instance="a"}', values: '1+0x70'}
      - {series: 'lattice_disk_full{job="lattice-b",instance="b"}', values: '0+0x70'}
      - {series: 'lattice_disk_used_bytes{job="lattice-a",instance="a"}', values: '95+0x70'}
      - {series: 'lattice_disk_used_bytes{job="lattice-b",instance="b"}', values: '50+0x70'}
      - {series: 'lattice_disk_capacity_bytes{job="lattice-a",instance="a"}', values: '100+0x70'}
      - {series: 'lattice_disk_capacity_bytes{job="lattice-b",instance="b"}', values: '100+0x70'}
      - {series: 'lattice_disk_full_in_seconds{job="lattice-a",instance="a"}', values: '86400+0x70'}
      - {series: 'lattice_disk_full_in_seconds{job="lattice-b",instance="b"}', values: '8640000+0x70'}
      - {series: 'lattice_write_stall_seconds_total{job="lattice-a",instance="a"}', values: '0+30x70'}
      - {series: 'lattice_write_stall_seconds_total{job="lattice-b",instance="b"}', values: '0+1x70'}
      - {series: 'lattice_clock_offset_seconds{job="lattice-a",instance="a"}', values: '-0.3+0x70'}
      - {series: 'lattice_clock_offset_seconds{job="lattice-b",instance="b"}', values: '0.01+0x70'}
      - {series: 'lattice_standby_lag_seconds{job="lattice-a",instance="a"}', values: '900+0x70'}
      - {series: 'lattice_standby_lag_seconds{job="lattice-b",instance="b"}', values: '2+0x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-a",instance="a",le="0.524288"}', values: '0+50x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-b",instance="b",le="0.524288"}', values: '0+100x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-a",instance="a",le="4.194304"}', values: '0+100x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-b",instance="b",le="4.194304"}', values: '0+100x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-a",instance="a",le="+Inf"}', values: '0+100x70'}
      - {series: 'lattice_statement_duration_seconds_bucket{job="lattice-b",instance="b",le="+Inf"}', values: '0+100x70'}
      - {series: 'lattice_problems{job="lattice-a",instance="a",kind="archive"}', values: '1+0x70'}
      - {series: 'lattice_problems{job="lattice-a",instance="a",kind="job"}', values: '1+0x70'}
      - {series: 'lattice_archive_lag_seconds{job="lattice-a",instance="a"}', values: '900+0x70'}
      - {series: 'lattice_problems{job="lattice-b",instance="b",kind="archive"}', values: '0+0x70'}
      - {series: 'lattice_problems{job="lattice-b",instance="b",kind="job"}', values: '0+0x70'}
      - {series: 'lattice_archive_lag_seconds{job="lattice-b",instance="b"}', values: '0+0x70'}
    promql_expr_test:
      - expr: count by (job) (count by (job, alertname) (ALERTS{alertstate="firing"}))
        eval_time: 65m
        exp_samples: [{labels: '{job="lattice-a"}', value: 13}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: [{labels: '{alertname="LatticeDiskFull"}', value: 1}]
