# scripts/render-chart writes this file from etc/helm/kapacitor. docs/operation/containers.md says how to use it.
apiVersion: v1
kind: Service
metadata:
  name: kapacitor
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: kapacitor
  ports:
    - {name: http, port: 9092, targetPort: http}
---
# The names of the single pods. Members need them before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kapacitor-members
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kapacitor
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
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kapacitor
  labels:
    app.kubernetes.io/name: kapacitor
    app.kubernetes.io/version: "0.8.0"
spec:
  serviceName: kapacitor-members
  replicas: 3
  minReadySeconds: 30
  podManagementPolicy: Parallel # Updates still replace one pod after the other.
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Delete # A removed member must return empty, or it stays out of the cluster.
    whenDeleted: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kapacitor
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: default
      automountServiceAccountToken: false
      enableServiceLinks: false # The variables of a service named kapacitor would look like configuration.
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kapacitor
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
            # The name has the namespace, so that an InfluxDB in another one reaches the pod for its subscriptions.
            - name: KAPACITOR_HOSTNAME
              value: $(POD_NAME).kapacitor-members.$(POD_NAMESPACE).svc
            # More than three replicas need no more names here.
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
              value: "http://influxdb:8086"
          ports:
            - {name: http, containerPort: 9092}
            - {name: rpc, containerPort: 9091}
            - {name: gossip, containerPort: 9090}
            - {name: gossip-udp, containerPort: 9090, protocol: UDP}
          startupProbe: # A start may take a while: it reads all definitions, and imports those of InfluxData's Kapacitor.
            httpGet: {path: /health, port: http, scheme: HTTP}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /health, port: http, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: http, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests:
              cpu: "1"
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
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
