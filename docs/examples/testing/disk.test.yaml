script: disk.tick
vars:
  crit: {type: int, value: 90}

cases:
- name: levels go by host
  data: |
    # What the query brings: each series is a batch.
    batch 2020-01-01T00:01:00Z
    disk,host=db1 used=85 2020-01-01T00:00:00Z
    disk,host=db2 used=95 2020-01-01T00:00:00Z
    disk,host=db3 used=10 2020-01-01T00:00:00Z
    batch +1m
    disk,host=db2 used=20 2020-01-01T00:01:00Z
  alerts-with: [previous, topic]
  expect:
    alerts: |
      2020-01-01T00:00:00Z WARNING test:db1: 85 % used
        previous: OK
        topic: disks
      2020-01-01T00:00:00Z CRITICAL test:db2: 95 % used
        previous: OK
        topic: disks
      2020-01-01T00:02:00Z OK test:db2: 20 % used
        previous: CRITICAL
        topic: disks
    writes: |
      alerts.:
        disk,host=db1 used=85 1577836800000000000
        disk,host=db2 used=95 1577836800000000000
      alerts.:
        disk,host=db2 used=20 1577836860000000000
