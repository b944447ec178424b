{{- $name := include "kapacitor.fullname" . }}
{{- $domain := printf "%s-members.$(POD_NAMESPACE).svc" $name }}
{{- $scheme := include "kapacitor.scheme" . | upper }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kapacitor.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ .Values.replicaCount }}
  minReadySeconds: {{ .Values.minReadySeconds }}
  podManagementPolicy: Parallel # Updates still replace one pod after the other.
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Delete # A removed member must return empty, or it stays out of the cluster.
    whenDeleted: Retain
  selector:
    matchLabels:
      {{- include "kapacitor.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "kapacitor.selectorLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- $checksum := empty .Values.config | ternary dict (dict "checksum/config" (sha256sum .Values.config)) }}
      {{- with merge $checksum .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: {{ include "kapacitor.serviceAccountName" . }}
      automountServiceAccountToken: {{ or .Values.rbac.discovery .Values.rbac.autoscale }}
      {{- include "kapacitor.podSettings" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "kapacitor.selectorLabels" . | nindent 14 }}
        {{- end }}
      containers:
        - name: kapacitor
          image: {{ include "kapacitor.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [kapacitord]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # The name has the namespace, so that an InfluxDB in another one reaches the pod for its subscriptions.
            - name: KAPACITOR_HOSTNAME
              value: $(POD_NAME).{{ $domain }}
            # More than three replicas need no more names here.
            {{- range until (min 3 .Values.replicaCount | int) }}
            - name: KAPACITOR_CLUSTER_JOIN_{{ . }}
              value: {{ $name }}-{{ . }}.{{ $domain }}:9091
            {{- end }}
            - name: KAPACITOR_CLUSTER_SHARED_SECRET_FILE
              value: /run/secrets/kapacitor/shared-secret
            - name: KAPACITOR_HTTP_AUTH_ENABLED
              value: "true"
            - name: KAPACITOR_AUTH_FIRST_ADMIN
              value: admin
            - name: KAPACITOR_AUTH_FIRST_ADMIN_PASSWORD_FILE
              value: /run/secrets/kapacitor/admin-password
            {{- if .Values.influxdbUrl }}
            - name: KAPACITOR_INFLUXDB_0_URLS_0
              value: {{ quote .Values.influxdbUrl }}
            {{- else if not (regexMatch `(?m)^\s*\[\[?\s*influxdb\s*\]` .Values.config) }}
            - name: KAPACITOR_INFLUXDB_0_ENABLED
              value: "false"
            {{- end }}
            {{- if .Values.config }}
            - name: KAPACITOR_CONFIG_PATH
              value: /run/kapacitor/config/kapacitor.conf
            {{- end }}
            {{- with include "kapacitor.consoleUrl" . }}
            - name: KAPACITOR_HTTP_CONSOLE_URL
              value: {{ quote . }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            - name: KAPACITOR_HTTP_HTTPS_ENABLED
              value: "true"
            - name: KAPACITOR_HTTP_HTTPS_CERTIFICATE
              value: /run/secrets/kapacitor-tls/tls.crt
            - name: KAPACITOR_HTTP_HTTPS_PRIVATE_KEY
              value: /run/secrets/kapacitor-tls/tls.key
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 9092}
            - {name: rpc, containerPort: 9091}
            - {name: gossip, containerPort: 9090}
            - {name: gossip-udp, containerPort: 9090, protocol: UDP}
          startupProbe: # A start may take a while: it reads all definitions, and imports those of InfluxData's Kapacitor.
            httpGet: {path: /health, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /health, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kapacitor}
            {{- include "kapacitor.secretMounts" . | nindent 12 }}
            {{- if .Values.config }}
            - {name: config, mountPath: /run/kapacitor/config, readOnly: true}
            {{- end }}
      volumes:
        {{- include "kapacitor.secretVolumes" . | nindent 8 }}
        {{- if .Values.config }}
        - name: config
          secret: {secretName: {{ $name }}-config, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
