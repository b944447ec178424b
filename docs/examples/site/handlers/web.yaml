topic: ops
id: web-chat
kind: slack
match: >-
  "team" == 'web'
options: {workspace: web}
---
topic: ops
id: web-page
kind: pagerduty2
match: >-
  "team" == 'web' AND level() == CRITICAL
