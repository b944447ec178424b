apiVersion: v2
name: kapacitor
description: A cluster of Kapacitor, the alerting engine and pager, which can replace Alertmanager
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
keywords: [alerting, alertmanager, on-call, prometheus]
