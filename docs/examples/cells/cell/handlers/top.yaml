topic: ops
id: top
kind: alertmanager
options: {labels: {topic: ops}}
---
# Problems of the cell itself.
topic: kapacitor
id: top
kind: alertmanager
options: {labels: {topic: ops, cell: '0'}}
