script: net_errors.tick

cases:
- name: a high counter and its reset are no alert
  start: 2027-01-04T09:00:00Z
  data: |
    net,host=db1,team=db,interface=all udp_inerrors=0i +0s
    net,host=db1,team=db,interface=eth0 err_in=9000i +0s
    net,host=db1,team=db,interface=eth0 err_in=9001i +10s
    net,host=db1,team=db,interface=eth0 err_in=0i +20s
    net,host=db1,team=db,interface=eth0 err_in=3i +30s
  expect:
    alerts: ''

- name: bursts of errors are one alert
  start: 2027-01-04T09:00:00Z
  data: |
    net,host=db1,team=db,interface=eth0 err_in=0i +0m
    net,host=db1,team=db,interface=eth0 err_in=9000i +5m
    net,host=db1,team=db,interface=eth0 err_in=9002i +10m
    net,host=db1,team=db,interface=eth0 err_in=15000i +15m
    net,host=db1,team=db,interface=eth0 err_in=15000i +20m
    net,host=db1,team=db,interface=eth0 err_in=15004i +25m
    net,host=db1,team=db,interface=eth0 err_in=15004i +30m
  expect:
    alerts: |
      2027-01-04T09:05:00Z WARNING test:db1:eth0: test:db1:eth0 is WARNING
      2027-01-04T09:30:00Z OK test:db1:eth0: test:db1:eth0 is OK
