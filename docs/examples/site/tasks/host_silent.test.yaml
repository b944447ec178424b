script: host_silent.tick

cases:
- name: one of two hosts is silent, and returns
  start: 2027-01-04T09:00:00Z
  data: |
    system,host=db1,team=db load1=0.5 +1m
    system,host=web1,team=web load1=0.5 +1m
    system,host=web1,team=web load1=0.5 +3m
    system,host=web1,team=web load1=0.5 +5m
    system,host=db1,team=db load1=0.5 +5m
    advance 90s
  expect:
    alerts: |
      2027-01-04T09:04:00Z CRITICAL test:db1: test:db1 is dead: 0.000 points/2m0s.
      2027-01-04T09:06:00Z OK test:db1: test:db1 is alive: 1.000 points/2m0s.

- name: no host has sent anything
  start: 2027-01-04T09:00:00Z
  data: |
    advance 5m
  expect:
    alerts: |
      2027-01-04T09:04:00Z CRITICAL test:all: test:all is dead: 0.000 points/2m0s.
