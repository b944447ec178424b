script: cpu_busy.tick

cases:
- name: a peak is no alert, and a mean around the limit is one
  start: 2027-01-04T09:00:00Z
  data: |
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=2 +0m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=80 +1m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +2m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=9 +3m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=3 +4m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=12 +5m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=8 +6m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=25 +7m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=2 +8m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=1 +9m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=3 +10m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=84 +11m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=84 +12m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=84 +13m
  expect:
    alerts: |
      2027-01-04T09:07:00Z WARNING test:db1: test:db1 is WARNING
      2027-01-04T09:12:00Z OK test:db1: test:db1 is OK
