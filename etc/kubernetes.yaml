# A cluster of three members in Kubernetes 1.27 or later. Build the image, push it to a registry that your nodes can
# pull from, and put that registry's name in place of registry.example.org, here and in `image` below:
#
#   podman build -f etc/Containerfile -t registry.example.org/kapacitor-cluster:0.8.0 .
#   podman push registry.example.org/kapacitor-cluster:0.8.0
#   kubectl create secret generic kapacitor --from-literal=shared-secret="$(openssl rand -hex 32)" \
#       --from-literal=admin-password="$(openssl rand -hex 16)"
#   kubectl apply -f etc/kubernetes.yaml
#   ctl() { kubectl exec kapacitor-0 -- sh -c \
#       'kapacitor -url "http://admin:$(cat /run/secrets/kapacitor/admin-password)@localhost:9092" "$@"' sh "$@"; }
#   ctl status
#
# Clients use http://kapacitor:9092, with a user. So that a member that is cut off refuses their writes, run this for
# their databases: ctl forwarding on DATABASE. See docs/concepts/cluster.md.
#
# To scale down, lower `replicas`, then remove each member that has left: ctl member list; ctl member remove ID.
apiVersion: v1
kind: Service
metadata:
  name: kapacitor
  labels: {app.kubernetes.io/name: kapacitor}
spec:
  selector: {app.kubernetes.io/name: kapacitor}
  ports:
    - {name: http, port: 9092, targetPort: http}
---
# Names of the single pods, such as kapacitor-0.kapacitor-members. Members need them before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kapacitor-members
  labels: {app.kubernetes.io/name: kapacitor}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kapacitor}
  ports:
    - {name: gossip, port: 9090, targetPort: gossip}
    - {name: gossip-udp, port: 9090, targetPort: gossip-udp, protocol: UDP}
    - {name: rpc, port: 9091, targetPort: rpc}
    - {name: http, port: 9092, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kapacitor
  labels: {app.kubernetes.io/name: kapacitor}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kapacitor}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kapacitor
  labels: {app.kubernetes.io/name: kapacitor}
spec:
  serviceName: kapacitor-members
  replicas: 3
  minReadySeconds: 30 # name servers may keep the former address of a pod for this long
  podManagementPolicy: Parallel # updates still replace one pod after the other
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Delete # a removed member must return empty, or it stays out of the cluster
    whenDeleted: Retain
  selector:
    matchLabels: {app.kubernetes.io/name: kapacitor}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kapacitor}
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false # Kubernetes discovery and k8sAutoscale need it: see kubernetes-role.yaml
      enableServiceLinks: false # else the variables of the service named kapacitor look like configuration
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: kapacitor}
      containers:
        - name: kapacitor
          image: registry.example.org/kapacitor-cluster:0.8.0
          imagePullPolicy: IfNotPresent
          args: [kapacitord]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # With the namespace, so that an InfluxDB in another one reaches the pod for its subscriptions.
            - name: KAPACITOR_HOSTNAME
              value: $(POD_NAME).kapacitor-members.$(POD_NAMESPACE).svc
            # More replicas need no more names here.
            - name: KAPACITOR_CLUSTER_JOIN_0
              value: kapacitor-0.kapacitor-members.$(POD_NAMESPACE).svc:9091
            - name: KAPACITOR_CLUSTER_JOIN_1
              value: kapacitor-1.kapacitor-members.$(POD_NAMESPACE).svc:9091
            - name: KAPACITOR_CLUSTER_JOIN_2
              value: kapacitor-2.kapacitor-members.$(POD_NAMESPACE).svc:9091
            - name: KAPACITOR_CLUSTER_SHARED_SECRET_FILE
              value: /run/secrets/kapacitor/shared-secret
            - name: KAPACITOR_HTTP_AUTH_ENABLED
              value: "true"
            - name: KAPACITOR_AUTH_FIRST_ADMIN
              value: admin
            - name: KAPACITOR_AUTH_FIRST_ADMIN_PASSWORD_FILE
              value: /run/secrets/kapacitor/admin-password
            - name: KAPACITOR_INFLUXDB_0_URLS_0
              value: http://influxdb:8086
          ports:
            - {name: http, containerPort: 9092}
            - {name: rpc, containerPort: 9091}
            - {name: gossip, containerPort: 9090}
            - {name: gossip-udp, containerPort: 9090, protocol: UDP}
          startupProbe: # a start may take a while: it reads all definitions, and imports those of a stock Kapacitor
            httpGet: {path: /health, port: http}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            # For 300 hosts: see docs/start/install.md. With a memory limit, tasks refuse new groups before they reach it.
            requests: {cpu: "1", memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kapacitor}
            - {name: secret, mountPath: /run/secrets/kapacitor, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: kapacitor, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
