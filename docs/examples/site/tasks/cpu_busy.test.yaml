script: cpu_busy.tick

cases:
- name: a peak is no alert, five busy minutes are
  start: 2027-01-04T09:00:00Z
  data: |
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=2 +0m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=80 +1m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +2m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +3m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +4m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +5m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=4 +6m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=84 +7m
    cpu,host=db1,team=db,cpu=cpu-total usage_idle=84 +8m
  expect:
    alerts: |
      2027-01-04T09:07:00Z WARNING test:db1: db1: CPU was 4 % idle over 5 minutes
      2027-01-04T09:08:00Z OK test:db1: db1: CPU was 20 % idle over 5 minutes
