routes:
- name: a critical alert of the team db pages its schedule
  topic: ops
  labels: {team: db, severity: critical}
  notifies: [db-chat, 'schedule:db']
- name: a warning only goes to the chat
  topic: ops
  labels: {team: web, severity: warning}
  notifies: [web-chat]
- name: an alert without a team still pages
  topic: ops
  labels: {host: stray1}
  notifies: [fallback]
