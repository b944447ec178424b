# The cell repeats its open alerts, and the top ends those that are not repeated. So none stays open after a cell is rebuilt.
topic: site
id: top
kind: alertmanager
repeat: 3m
options: {timeout: 10m, labels: {topic: site}}
---
# Problems of the cell itself.
topic: kapacitor
id: top
kind: alertmanager
repeat: 3m
options: {timeout: 10m, labels: {topic: site}, cell-label: true}
