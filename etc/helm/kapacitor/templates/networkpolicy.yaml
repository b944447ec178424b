{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kapacitor.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "kapacitor.selectorLabels" . | nindent 14 }}
    - ports: [{port: 9092}]
      {{- with .Values.networkPolicy.httpFrom }}
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ include "kapacitor.fullname" $ }}-apply}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
