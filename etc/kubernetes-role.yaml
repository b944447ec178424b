# The permissions that discovery and k8sAutoscale need in Kubernetes. Delete the rules of the one that you do not use.
# If Kapacitor runs in another namespace than `default`, put its name into the last line.
#
#   kubectl apply -f etc/kubernetes-role.yaml
#
# Then replace `automountServiceAccountToken: false` in kubernetes.yaml with `serviceAccountName: kapacitor`,
# and set `in-cluster = true` in the [[kubernetes]] section.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kapacitor
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kapacitor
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
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kapacitor}
subjects:
  - {kind: ServiceAccount, name: kapacitor, namespace: default}
