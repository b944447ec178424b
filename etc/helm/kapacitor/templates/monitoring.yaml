{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "kapacitor.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - interval: {{ .Values.serviceMonitor.interval }}
      {{- include "kapacitor.prometheusEndpoint" . | nindent 6 }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: kapacitor} # The rules and the dashboard expect this name.
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
    {{- with .Values.prometheusRule.additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/prometheus-alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kapacitor.metadata" (list . "-dashboard") | nindent 2 }}
    {{- with .Values.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  kapacitor.json: {{ .Files.Get "files/grafana-dashboard.json" | quote }}
{{- end }}
