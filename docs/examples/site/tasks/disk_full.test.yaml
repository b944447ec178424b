script: disk_full.tick

cases:
- name: /backup has a higher limit
  start: 2027-01-04T09:00:00Z
  data: |
    disk,host=db1,team=db,fstype=ext4,path=/backup used_percent=95 +0m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=93.21 +0m
    disk,host=db1,team=db,fstype=ext4,path=/var used_percent=71 +25m
    disk,host=db1,team=db,fstype=ext4,path=/backup used_percent=99 +25m
  alerts-with: [details]
  expect:
    alerts: |
      2027-01-04T09:00:00Z CRITICAL test:db1:/var: db1: /var is 93 % full
        details: db1: /var is 93 % full. <a href="https://wiki.example.org/test">Runbook</a>
      2027-01-04T09:25:00Z OK test:db1:/var: db1: /var is 71 % full, OK after 25m0s
        details: db1: /var is 71 % full, OK after 25m0s. <a href="https://wiki.example.org/test">Runbook</a>
      2027-01-04T09:25:00Z CRITICAL test:db1:/backup: db1: /backup is 99 % full
        details: db1: /backup is 99 % full. <a href="https://wiki.example.org/test">Runbook</a>
