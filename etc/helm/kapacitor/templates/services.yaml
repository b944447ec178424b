apiVersion: v1
kind: Service
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kapacitor.selectorLabels" . | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: http}
---
# The names of the single pods. Members need them before they are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kapacitor.metadata" (list . "-members") | nindent 2 }}
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kapacitor.selectorLabels" . | nindent 4 }}
  ports:
    - {name: gossip, port: 9090, targetPort: gossip}
    - {name: gossip-udp, port: 9090, targetPort: gossip-udp, protocol: UDP}
    - {name: rpc, port: 9091, targetPort: rpc}
    - {name: http, port: 9092, targetPort: http}
