topic: ops
id: fallback
kind: pagerduty2
fallback: true
