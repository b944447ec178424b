# Problems of the servers themselves.
topic: kapacitor
id: admins
kind: ntfy
options: {topic: admins}
