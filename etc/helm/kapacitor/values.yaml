# docs/operation/containers.md explains how to install the chart.

image:
  # Build the image with etc/Containerfile, and push it to a registry of yours.
  repository: registry.example.org/kapacitor-cluster
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

nameOverride: ""
fullnameOverride: ""
# Replaces the labels that select the pods. Set it only to take over an existing StatefulSet, whose selector cannot change.
selectorLabelsOverride: {}

replicaCount: 3

# The text of kapacitor.conf. The chart sets the addresses, the cluster, the logins and HTTPS itself. A change replaces the pods.
config: ""
# The URL of an InfluxDB. Without it, and without [[influxdb]] in `config`, none is used.
influxdbUrl: ""
# The URL for the links in notifications. The default follows from the first host of the Ingress.
consoleUrl: ""

# The content of an alertmanager.yml, as YAML or as a text. A default of either type would make Helm warn about the other.
# alertmanagerConfig:
# The files of a directory for `kapacitor apply` by their paths, such as people/ann.yaml, each as YAML or as a text.
definitions: {}

# The job that applies these two after each install, upgrade and rollback.
apply:
  # Delete the definitions whose files you have removed from the values. Those made in the console stay.
  prune: true
  # Apply a change even if alerts would lose their last person or incident service.
  allowLostPages: false
  # Go on if settings of `alertmanagerConfig` cannot be carried over. The job's log names them.
  allowLostSettings: false
  # How long the job may take, including the start of the pods.
  timeoutSeconds: 600

# A Secret with the keys shared-secret, admin-password, prometheus-username and prometheus-password.
# Without it the chart makes one. Tools that only run `helm template`, such as Argo CD, need it.
existingSecret: ""
# Secrets that the pods and the job read as files: [{name: slack, secretName: slack, mountPath: /run/secrets/slack}]
extraSecretMounts: []
# Variables of the pods and the job, as in a container's `env`.
extraEnv: []

tls:
  # A Secret with tls.crt, tls.key and ca.crt, with which the pods serve HTTPS. They notice its renewal.
  # The certificate must be valid for FULLNAME.NAMESPACE.svc.
  secretName: ""

service:
  type: ClusterIP
  port: 9092
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  # Host names, such as [kapacitor.example.org].
  hosts: []
  # As in an Ingress: [{secretName: kapacitor-tls, hosts: [kapacitor.example.org]}]
  tls: []

networkPolicy:
  # Lets only the members reach the ports of gossip and RPC.
  enabled: true
  # Who may reach the HTTP port, as in a policy's `from`. The default is everybody.
  httpFrom: []
  # Further rules, such as for the ports of inputs.
  extraIngress: []

# These two need the Prometheus operator. kube-prometheus-stack selects them by the label `release`.
serviceMonitor:
  enabled: false
  interval: 30s
  additionalLabels: {}
prometheusRule:
  enabled: false
  additionalLabels: {}
# A ConfigMap that Grafana's sidecar loads.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}

serviceAccount:
  create: true
  name: ""
  annotations: {}
# Permissions for a [[kubernetes]] section with in-cluster = true. Without any, the pods get no token.
rbac:
  discovery: false
  autoscale: false

persistence:
  size: 10Gi
  storageClass: ""

# For 300 hosts. With a memory limit, tasks refuse new groups before they reach it.
resources:
  requests: {cpu: "1", memory: 512Mi}

# Name servers may keep the former address of a pod for this long.
minReadySeconds: 30
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# The default spreads the pods over the nodes.
topologySpreadConstraints: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
