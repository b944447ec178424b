script: unit_failed.tick

cases:
- name: a unit that fails after each start pages once
  start: 2027-01-04T09:00:00Z
  data: |
    systemd_units,host=db1,team=db,name=backup.service,active=inactive load_code=0i +0m
    systemd_units,host=db1,team=db,name=backup.service,active=failed load_code=0i +3m
    systemd_units,host=db1,team=db,name=backup.service,active=activating load_code=0i +6m
    systemd_units,host=db1,team=db,name=backup.service,active=failed load_code=0i +9m
    systemd_units,host=db1,team=db,name=backup.service,active=active load_code=0i +12m
    systemd_units,host=db1,team=db,name=backup.service,active=failed load_code=0i +15m
    systemd_units,host=db1,team=db,name=backup.service,active=activating load_code=0i +18m
    systemd_units,host=db1,team=db,name=backup.service,active=inactive load_code=0i +21m
    systemd_units,host=db1,team=db,name=backup.service,active=inactive load_code=0i +24m
    systemd_units,host=db1,team=db,name=backup.service,active=inactive load_code=0i +27m
  expect:
    alerts: |
      2027-01-04T09:03:00Z CRITICAL test:db1:backup.service: test:db1:backup.service is CRITICAL
      2027-01-04T09:27:00Z OK test:db1:backup.service: test:db1:backup.service is OK
