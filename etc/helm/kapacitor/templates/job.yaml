{{- $name := include "kapacitor.fullname" . }}
{{- $files := deepCopy .Values.definitions }}
{{- with .Values.alertmanagerConfig }}
{{- $_ := set $files "alertmanager.yml" . }}
{{- end }}
# The files for the job. A key cannot have a slash, so each is the hash of its path.
apiVersion: v1
kind: Secret
metadata:
  {{- include "kapacitor.metadata" (list . "-definitions") | nindent 2 }}
data:
  apply.sh: {{ .Files.Get "files/apply.sh" | b64enc }}
  {{- range $path, $content := $files }}
  file-{{ sha1sum $path }}: {{ include "kapacitor.encodeFile" $content }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "kapacitor.metadata" (list . "-apply") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 1 # The member that the job talks to may be replaced meanwhile.
  activeDeadlineSeconds: {{ .Values.apply.timeoutSeconds }}
  template:
    metadata:
      # The pod lacks the labels of the members, or the services would send requests to it.
      labels:
        app.kubernetes.io/name: {{ $name }}-apply
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "kapacitor.podSettings" . | nindent 6 }}
      containers:
        - name: apply
          image: {{ include "kapacitor.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [sh, /run/kapacitor/definitions/apply.sh]
          env:
            - {name: SCHEME, value: {{ include "kapacitor.scheme" . }}}
            - {name: SERVICE, value: "{{ $name }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}"}
            - {name: STATEFUL_SET, value: {{ quote $name }}}
            - {name: MEMBER_DOMAIN, value: "{{ $name }}-members.{{ .Release.Namespace }}.svc"}
            - {name: REPLICAS, value: {{ quote .Values.replicaCount }}}
            - {name: PRUNE, value: {{ quote .Values.apply.prune }}}
            - {name: ALLOW_LOST_PAGES, value: {{ quote .Values.apply.allowLostPages }}}
            - {name: ALLOW_LOST_SETTINGS, value: {{ quote .Values.apply.allowLostSettings }}}
            - {name: NOTE, value: "Helm release {{ .Release.Name }}, revision {{ .Release.Revision }}"}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: definitions, mountPath: /run/kapacitor/definitions, readOnly: true}
            - {name: work, mountPath: /run/kapacitor/work}
            {{- include "kapacitor.secretMounts" . | nindent 12 }}
      volumes:
        - name: definitions
          secret:
            secretName: {{ $name }}-definitions
            defaultMode: 0440
            items:
              - {key: apply.sh, path: apply.sh}
              {{- range $path, $_ := $files }}
              - {key: file-{{ sha1sum $path }}, path: {{ quote $path }}}
              {{- end }}
        - name: work
          emptyDir: {medium: Memory}
        {{- include "kapacitor.secretVolumes" . | nindent 8 }}
