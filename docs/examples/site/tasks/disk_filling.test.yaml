script: disk_filling.tick

cases:
- name: slow growth is no alert, and growth in bursts is one
  start: 2027-01-04T09:00:00Z
  data: |
    disk,host=db1,team=db,path=/var used_percent=50 +0m
    disk,host=db1,team=db,path=/var used_percent=51 +30m
    disk,host=db1,team=db,path=/var used_percent=56 +60m
    disk,host=db1,team=db,path=/var used_percent=56.2 +90m
    disk,host=db1,team=db,path=/var used_percent=61 +120m
    disk,host=db1,team=db,path=/var used_percent=60.8 +150m
    disk,host=db1,team=db,path=/var used_percent=61 +180m
    disk,host=db1,team=db,path=/var used_percent=61.1 +210m
    disk,host=db1,team=db,path=/var used_percent=61 +240m
    disk,host=db1,team=db,path=/var used_percent=61 +270m
  expect:
    alerts: |
      2027-01-04T10:30:00Z WARNING test:db1:/var: test:db1:/var is WARNING
      2027-01-04T13:30:00Z OK test:db1:/var: test:db1:/var is OK
