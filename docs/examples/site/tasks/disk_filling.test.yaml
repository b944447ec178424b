script: disk_filling.tick

cases:
- name: only fast growth warns
  start: 2027-01-04T09:00:00Z
  data: |
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=50 +0m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=51 +30m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=56 +60m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=56 +90m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=56 +120m
  expect:
    alerts: |
      2027-01-04T10:30:00Z WARNING test:db1:/var: db1: /var is 56 % full, and gains 10.0 % an hour
      2027-01-04T11:00:00Z OK test:db1:/var: db1: /var is 56 % full, and gains 0.0 % an hour
