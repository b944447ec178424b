script: load.tick

cases:
- name: a break restarts the ten minutes, the other lines of system do not
  start: 2027-01-04T09:00:00Z
  data: |
    system,host=db1,team=db load1=9,n_cpus=4i +0m
    system,host=db1,team=db uptime=86400i +0m
    system,host=db1,team=db load1=1,n_cpus=4i +5m
    system,host=db1,team=db uptime=86700i +5m
    system,host=db1,team=db load1=9,n_cpus=4i +6m
    system,host=db1,team=db uptime=86760i +6m
    system,host=db1,team=db load1=9,n_cpus=4i +11m
    system,host=db1,team=db uptime=87060i +11m
    system,host=db1,team=db load1=9.5,n_cpus=4i +16m
    system,host=db1,team=db uptime=87360i +16m
    system,host=db1,team=db load1=2,n_cpus=4i +17m
    system,host=db1,team=db uptime=87420i +17m
  expect:
    alerts: |
      2027-01-04T09:16:00Z WARNING test:db1: db1: load is 9.5 on 4 cores
      2027-01-04T09:17:00Z OK test:db1: db1: load is 2 on 4 cores
