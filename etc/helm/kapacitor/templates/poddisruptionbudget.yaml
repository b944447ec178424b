apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kapacitor.selectorLabels" . | nindent 6 }}
