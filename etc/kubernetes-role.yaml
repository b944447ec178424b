# scripts/render-chart writes this file from etc/helm/kapacitor. docs/operation/containers.md says how to use it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kapacitor
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kapacitor
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
rules:
  # Discovery
  - apiGroups: [""]
    resources: [pods, services, endpoints, nodes]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # k8sAutoscale
  - apiGroups: [apps]
    resources: [deployments/scale, replicasets/scale]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [replicationcontrollers/scale]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kapacitor
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kapacitor}
subjects:
  - {kind: ServiceAccount, name: kapacitor, namespace: default}
