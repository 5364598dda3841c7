# Rendered from terraform/helm by `make manifests`. See docs/kubernetes.md.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: strandline
  labels: {app.kubernetes.io/name: strandline}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: strandline}
---
# Bind a cloud role to this account to reach the bucket without keys.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: strandline
  labels: {app.kubernetes.io/name: strandline}
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: strandline
  labels: {app.kubernetes.io/name: strandline}
data:
  # After a change without Helm: kubectl rollout restart statefulset/strandline
  server.properties: |
    process.roles=broker,controller
    controller.listener.names=CONTROLLER
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093
    admin.listeners=http://:9644
    # The schema registry, at strandline-bootstrap:8081. A secured cluster needs https.
    #schema.registry.listeners=http://:8081
    log.dirs=/var/lib/strandline/logs
    metadata.log.dir=/var/lib/strandline/metadata
    remote.cache.dir=/var/lib/strandline/cache
    replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
---
# Gives each pod its name. The pods need each other's names to become ready.
apiVersion: v1
kind: Service
metadata:
  name: strandline
  labels: {app.kubernetes.io/name: strandline}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: strandline}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: admin, port: 9644}
---
# Leads a client's first connection to a ready broker.
apiVersion: v1
kind: Service
metadata:
  name: strandline-bootstrap
  labels: {app.kubernetes.io/name: strandline}
spec:
  selector: {app.kubernetes.io/name: strandline}
  ports:
    - {name: kafka, port: 9092}
    - {name: schemas, port: 8081}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
  labels: {app.kubernetes.io/name: strandline}
spec:
  # Pods beyond the third join as brokers without a vote. After raising this, run
  # `strandline cluster rebalance --execute`; before lowering it, `strandline cluster drain`.
  replicas: 3
  serviceName: strandline
  # No pod is ready without the others. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Without a partition, a deleted pod can come back with the old template.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: strandline}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strandline
      annotations:
        prometheus.io/port: "9644"
        prometheus.io/scrape: "true"
    spec:
      serviceAccountName: strandline
      # A broker hands its partitions over and exits within 10 s of SIGTERM.
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # A hard rule of evenness would refuse a restarted broker, whose volume ties it to its place.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strandline
              topologyKey: kubernetes.io/hostname
            weight: 50
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strandline
              topologyKey: topology.kubernetes.io/zone
            weight: 100
      containers:
        - name: strandline
          image: strandline:local
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          args: [server, --config, /etc/strandline/server.properties]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: DOMAIN
              value: strandline.$(POD_NAMESPACE).svc
            - name: STRANDLINE_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            # Kubernetes copies the node's zone to the pod by default from 1.35 on. Else this is empty.
            - name: STRANDLINE_BROKER_RACK
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: STRANDLINE_ADVERTISED_LISTENERS
              value: PLAINTEXT://$(POD_NAME).$(DOMAIN):9092
            - name: STRANDLINE_CONTROLLER_QUORUM_VOTERS
              value: 0@strandline-0.$(DOMAIN):9093,1@strandline-1.$(DOMAIN):9093,2@strandline-2.$(DOMAIN):9093
            # A key with the pod's name in the ConfigMap strandline-maintenance delays the broker's start.
            - name: STRANDLINE_MAINTENANCE_FILE
              value: /run/maintenance/$(POD_NAME)
            # `tier move` needs temporary files, and /tmp is read-only.
            - name: TMPDIR
              value: /var/lib/strandline
          # The store's credentials, and any STRANDLINE_ variables.
          envFrom:
            - secretRef: {name: strandline-store, optional: true}
            - secretRef: {name: strandline-settings, optional: true}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: admin, containerPort: 9644}
          # A restarted broker is ready once its replicas are in sync again. That paces
          # rolling updates and evictions.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            # DNS caches keep a pod's old address for up to 30 s. minReadySeconds would not
            # delay evictions, nor updates of Parallel pods before Kubernetes 1.34.
            initialDelaySeconds: 35
            periodSeconds: 5
            timeoutSeconds: 5
          # This also answers while the broker recovers its logs or waits for the others.
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          # A memory limit would also limit the page cache.
          resources:
            requests:
              cpu: 250m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/strandline}
            - {name: config, mountPath: /etc/strandline, readOnly: true}
            - {name: maintenance, mountPath: /run/maintenance, readOnly: true}
      volumes:
        - name: config
          configMap: {name: strandline}
        - name: maintenance
          configMap: {name: strandline-maintenance, optional: true}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
