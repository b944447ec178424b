script: unit_failed.tick

cases:
- name: the alert ends although the tags change
  start: 2027-01-04T09:00:00Z
  data: |
    systemd_units,host=db1,team=db,name=postgresql.service,load=loaded,active=active,sub=running active_code=0i +0m
    systemd_units,host=db1,team=db,name=postgresql.service,load=loaded,active=failed,sub=failed active_code=3i +1m
    systemd_units,host=db1,team=db,name=postgresql.service,load=loaded,active=active,sub=running active_code=0i +2m
  expect:
    alerts: |
      2027-01-04T09:01:00Z CRITICAL test:db1:postgresql.service: db1: postgresql.service is failed
      2027-01-04T09:02:00Z OK test:db1:postgresql.service: db1: postgresql.service is active
