script: disk_full.tick

cases:
- name: a disk around its limit pages once
  start: 2027-01-04T09:00:00Z
  data: |
    disk,host=db1,team=db,path=/var used_percent=89.9 +0m
    disk,host=db1,team=db,path=/var used_percent=90.1 +1m
    disk,host=db1,team=db,path=/var used_percent=89.8 +2m
    disk,host=db1,team=db,path=/var used_percent=90.3 +3m
    disk,host=db1,team=db,path=/var used_percent=87 +4m
    disk,host=db1,team=db,path=/var used_percent=91 +5m
    disk,host=db1,team=db,path=/var used_percent=71 +6m
  expect:
    alerts: |
      2027-01-04T09:01:00Z CRITICAL test:db1:/var: test:db1:/var is CRITICAL
      2027-01-04T09:06:00Z OK test:db1:/var: test:db1:/var is OK

- name: /backup has higher limits
  start: 2027-01-04T09:00:00Z
  data: |
    disk,host=db1,team=db,path=/backup used_percent=95 +0m
    disk,host=db1,team=db,path=/backup used_percent=99 +1m
    disk,host=db1,team=db,path=/backup used_percent=97 +2m
    disk,host=db1,team=db,path=/backup used_percent=98.5 +3m
    disk,host=db1,team=db,path=/backup used_percent=94 +4m
  expect:
    alerts: |
      2027-01-04T09:01:00Z CRITICAL test:db1:/backup: test:db1:/backup is CRITICAL
      2027-01-04T09:04:00Z OK test:db1:/backup: test:db1:/backup is OK
