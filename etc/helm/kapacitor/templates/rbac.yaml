{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kapacitor.serviceAccountName" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if or .Values.rbac.discovery .Values.rbac.autoscale }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kapacitor.fullname" . }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
rules:
  {{- if .Values.rbac.discovery }}
  # Discovery
  - apiGroups: [""]
    resources: [pods, services, endpoints, nodes]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  {{- end }}
  {{- if .Values.rbac.autoscale }}
  # k8sAutoscale
  - apiGroups: [apps]
    resources: [deployments/scale, replicasets/scale]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [replicationcontrollers/scale]
    verbs: [get, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kapacitor.fullname" . }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "kapacitor.fullname" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kapacitor.serviceAccountName" . }}, namespace: {{ .Release.Namespace }}}
{{- end }}
