{{- if not .Values.existingSecret }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (include "kapacitor.fullname" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep # The volumes outlast the release too, and their admin has this password.
data:
  {{- range list "shared-secret" "admin-password" "prometheus-password" }}
  {{ . }}: {{ get $stored . | default (randAlphaNum 48 | b64enc) }}
  {{- end }}
  prometheus-username: {{ b64enc "prometheus" }}
{{- end }}
{{- with .Values.config }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list $ "-config") | nindent 2 }}
data:
  kapacitor.conf: {{ b64enc . }}
{{- end }}
