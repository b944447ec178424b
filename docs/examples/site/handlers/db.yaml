topic: ops
id: db-chat
kind: slack
acknowledgements: true
threads: true
match: >-
  "team" == 'db'
options: {workspace: db}
---
topic: ops
id: db-page
kind: oncall
match: >-
  "team" == 'db' AND level() == CRITICAL
options: {schedule: db}
