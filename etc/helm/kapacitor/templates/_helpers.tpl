{{- define "kapacitor.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{/* The name of a StatefulSet may have at most 52 characters. */}}
{{- define "kapacitor.fullname" -}}
{{- $name := include "kapacitor.name" . }}
{{- $full := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) }}
{{- default $full .Values.fullnameOverride | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "kapacitor.selectorLabels" -}}
{{- $usual := dict "app.kubernetes.io/name" (include "kapacitor.name" .) "app.kubernetes.io/instance" .Release.Name }}
{{- default $usual .Values.selectorLabelsOverride | toYaml }}
{{- end }}

{{- define "kapacitor.labels" -}}
{{ include "kapacitor.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The name, namespace and labels of an object. The argument is a list of the root context and the name's suffix. */}}
{{- define "kapacitor.metadata" -}}
{{- $root := first . -}}
name: {{ include "kapacitor.fullname" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace }}
labels:
  {{- include "kapacitor.labels" $root | nindent 2 }}
{{- end }}

{{- define "kapacitor.image" -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end }}

{{- define "kapacitor.secretName" -}}
{{ default (include "kapacitor.fullname" .) .Values.existingSecret }}
{{- end }}

{{- define "kapacitor.serviceAccountName" -}}
{{ default (.Values.serviceAccount.create | ternary (include "kapacitor.fullname" .) "default") .Values.serviceAccount.name }}
{{- end }}

{{- define "kapacitor.scheme" -}}
{{ empty .Values.tls.secretName | ternary "http" "https" }}
{{- end }}

{{- define "kapacitor.consoleUrl" -}}
{{- if .Values.consoleUrl }}
{{- .Values.consoleUrl }}
{{- else if .Values.ingress.enabled }}
{{- empty .Values.ingress.tls | ternary "http" "https" }}://{{ first .Values.ingress.hosts }}
{{- end }}
{{- end }}

{{/* The content of a file that the values give as a text or as YAML, in base64. */}}
{{- define "kapacitor.encodeFile" -}}
{{ kindIs "string" . | ternary . (toYaml .) | b64enc | quote }}
{{- end }}

{{/* The fields that the pods of the members and of the job share. */}}
{{- define "kapacitor.podSettings" -}}
enableServiceLinks: false # The variables of a service named kapacitor would look like configuration.
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "kapacitor.secretMounts" -}}
- {name: secret, mountPath: /run/secrets/kapacitor, readOnly: true}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /run/secrets/kapacitor-tls, readOnly: true}
{{- end }}
{{- range .Values.extraSecretMounts }}
- {name: {{ printf "extra-%s" .name }}, mountPath: {{ quote .mountPath }}, readOnly: true}
{{- end }}
{{- end }}

{{- define "kapacitor.secretVolumes" -}}
- name: secret
  secret: {secretName: {{ include "kapacitor.secretName" . }}, defaultMode: 0440}
{{- with .Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- range .Values.extraSecretMounts }}
- name: {{ printf "extra-%s" .name }}
  secret: {secretName: {{ quote .secretName }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* How the Prometheus operator reaches a member, both for scraping and for posting alerts. */}}
{{- define "kapacitor.prometheusEndpoint" -}}
port: http
scheme: {{ include "kapacitor.scheme" . }}
basicAuth:
  username: {name: {{ include "kapacitor.secretName" . }}, key: prometheus-username}
  password: {name: {{ include "kapacitor.secretName" . }}, key: prometheus-password}
{{- with .Values.tls.secretName }}
tlsConfig:
  serverName: {{ include "kapacitor.fullname" $ }}.{{ $.Release.Namespace }}.svc
  ca: {secret: {name: {{ quote . }}, key: ca.crt}}
{{- end }}
{{- end }}
