apiVersion: apps/v1
kind: StatefulSet
metadata: {name: raftd, labels: {app: raftd}}
spec:
  serviceName: raftd-nodes
  replicas: 3
  # Start all pods at the same time. By default, Kubernetes would start raftd-1 only when raftd-0 is ready. But raftd-0 becomes ready
  # only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: raftd}}
  template:
    metadata:
      labels: {app: raftd}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8000", prometheus.io/path: /metrics}
    spec:
      serviceAccountName: raftd
      # A pod that stops waits up to 40 s until the other nodes have a quorum without it.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Spread the pods over the machines, so that the loss of one machine does not stop a majority. This rule ignores machines that
      # are down or drained.
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: raftd}}
      containers:
      - name: raftd
        image: raftlab/node
        # All pods have the same flags. --join names the first three: one of them starts the cluster when all pods answer.
        # For a new cluster with fewer replicas, name only the pods that exist.
        args:
        - --listen=:8000
        - --advertise=$(POD).raftd-nodes:8000
        - --data=/data/raftd
        - --join=raftd-0.raftd-nodes:8000,raftd-1.raftd-nodes:8000,raftd-2.raftd-nodes:8000
        - --bootstrap
        - --join-timeout=24h
        - --statefulset=raftd
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        # Without this Secret, the pod does not start.
        - {name: RAFTD_TOKEN, valueFrom: {secretKeyRef: {name: raftd-token, key: token}}}
        ports: [{name: http, containerPort: 8000}]
        # When Kubernetes stops a pod, the Service still sends it requests for a moment. The node serves them for 3 s, before it gets
        # SIGTERM.
        lifecycle: {preStop: {sleep: {seconds: 3}}}
        # A starting node answers only after it has read its log. The probe allows 10 minutes for this.
        startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 1, failureThreshold: 600}
        livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
        readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
        resources:
          requests: {cpu: 100m, memory: 512Mi}
          limits: {memory: 512Mi}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
