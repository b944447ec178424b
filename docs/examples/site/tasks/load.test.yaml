script: load.tick

cases:
- name: ten busy minutes warn once, although the load dips
  start: 2027-01-04T09:00:00Z
  data: |
    system,host=db1,team=db uptime=86400i +0m
    system,host=db1,team=db load1=9,n_cpus=4i +0m
    system,host=db1,team=db load1=8.4,n_cpus=4i +1m
    system,host=db1,team=db load1=11,n_cpus=4i +2m
    system,host=db1,team=db load1=9,n_cpus=4i +3m
    system,host=db1,team=db load1=8.2,n_cpus=4i +4m
    system,host=db1,team=db load1=10,n_cpus=4i +5m
    system,host=db1,team=db load1=12,n_cpus=4i +6m
    system,host=db1,team=db load1=9,n_cpus=4i +7m
    system,host=db1,team=db load1=8.8,n_cpus=4i +8m
    system,host=db1,team=db load1=9.5,n_cpus=4i +9m
    system,host=db1,team=db load1=7.9,n_cpus=4i +10m
    system,host=db1,team=db load1=5,n_cpus=4i +11m
    system,host=db1,team=db load1=9,n_cpus=4i +12m
    system,host=db1,team=db load1=2,n_cpus=4i +13m
    system,host=db1,team=db load1=1,n_cpus=4i +14m
    system,host=db1,team=db load1=2,n_cpus=4i +15m
    system,host=db1,team=db load1=2,n_cpus=4i +16m
  expect:
    alerts: |
      2027-01-04T09:10:00Z WARNING test:db1: test:db1 is WARNING
      2027-01-04T09:16:00Z OK test:db1: test:db1 is OK

- name: the time of a reboot does not count
  start: 2027-01-04T09:00:00Z
  data: |
    system,host=db1,team=db load1=9,n_cpus=4i +0m
    system,host=db1,team=db load1=12,n_cpus=4i +1m
    system,host=db1,team=db load1=14,n_cpus=4i +15m
    system,host=db1,team=db load1=9,n_cpus=4i +16m
    system,host=db1,team=db load1=3,n_cpus=4i +17m
    system,host=db1,team=db load1=1,n_cpus=4i +18m
  expect:
    alerts: ''
