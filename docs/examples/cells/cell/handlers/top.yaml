topic: site
id: top
kind: alertmanager
options: {labels: {topic: site}}
---
# Problems of the cell itself.
topic: kapacitor
id: top
kind: alertmanager
options: {labels: {topic: site, cell: '0'}}
