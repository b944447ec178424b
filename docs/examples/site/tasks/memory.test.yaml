script: memory.tick

cases:
- name: a value around the limit warns once
  start: 2027-01-04T09:00:00Z
  data: |
    mem,host=db1,team=db total=8000000000i,used_percent=60 +0m
    mem,host=db1,team=db total=8000000000i,used_percent=91.2 +1m
    mem,host=db1,team=db total=8000000000i,used_percent=89 +2m
    mem,host=db1,team=db total=8000000000i,used_percent=91 +3m
    mem,host=db1,team=db total=8000000000i,used_percent=98 +4m
    mem,host=db1,team=db total=8000000000i,used_percent=84 +5m
  expect:
    alerts: |
      2027-01-04T09:01:00Z WARNING test:db1: db1: memory is 91 % full
      2027-01-04T09:04:00Z CRITICAL test:db1: db1: memory is 98 % full
      2027-01-04T09:05:00Z OK test:db1: db1: memory is 84 % full
