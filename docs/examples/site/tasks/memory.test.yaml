script: memory.tick

cases:
- name: a value around each limit notifies once
  start: 2027-01-04T09:00:00Z
  data: |
    mem,host=db1,team=db used_percent=60 +0m
    mem,host=db1,team=db used_percent=91.2 +1m
    mem,host=db1,team=db used_percent=89 +2m
    mem,host=db1,team=db used_percent=91 +3m
    mem,host=db1,team=db used_percent=97.2 +4m
    mem,host=db1,team=db used_percent=96.8 +5m
    mem,host=db1,team=db used_percent=97.4 +6m
    mem,host=db1,team=db used_percent=94 +7m
    mem,host=db1,team=db used_percent=98 +8m
    mem,host=db1,team=db used_percent=84 +9m
  expect:
    alerts: |
      2027-01-04T09:01:00Z WARNING test:db1: test:db1 is WARNING
      2027-01-04T09:04:00Z CRITICAL test:db1: test:db1 is CRITICAL
      2027-01-04T09:09:00Z OK test:db1: test:db1 is OK
