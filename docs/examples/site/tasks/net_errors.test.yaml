script: net_errors.tick

cases:
- name: a high counter and its reset are no alert, a fast rise is
  start: 2027-01-04T09:00:00Z
  data: |
    net,host=db1,team=db,interface=all udp_inerrors=0i +0s
    net,host=db1,team=db,interface=eth0 err_in=9000i +0s
    net,host=db1,team=db,interface=eth0 err_in=9001i +10s
    net,host=db1,team=db,interface=eth0 err_in=0i +20s
    net,host=db1,team=db,interface=eth0 err_in=500i +30s
    net,host=db1,team=db,interface=eth0 err_in=500i +40s
  expect:
    alerts: |
      2027-01-04T09:00:30Z WARNING test:db1:eth0: db1: eth0 has 50 errors a second
      2027-01-04T09:00:40Z OK test:db1:eth0: db1: eth0 has 0 errors a second
