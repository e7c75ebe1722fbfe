apiVersion: apps/v1
kind: Deployment
metadata:
  name: safefile
spec:
  replicas: 3
  # CoreDNS and the JVM each cache the replicas' addresses for 30 s. One of those must still serve during a rollout.
  minReadySeconds: 45
  # An upgrade to a new format stops at the first new pod, and needs the steps in docs/reference/upgrades.md.
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: safefile }
  template:
    metadata:
      labels: { app.kubernetes.io/name: safefile }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: safefile }
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
        # No fsGroup: with it, Kubernetes would change the group and mode of every file on the volume.
      # Longer than preStop, drainMs and drainGraceMs together.
      terminationGracePeriodSeconds: 45
      containers:
        - name: safefile
          image: localhost/safefile:0.8.0
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          env:
            - { name: SAFEFILE_HEALTH_LISTEN, value: "0.0.0.0:7421" }
            - { name: SAFEFILE_LISTEN, value: "0.0.0.0:7420" }
            - { name: SAFEFILE_TLS_CERT_FILE, value: "/etc/safefile/server.pem" }
            - { name: SAFEFILE_TLS_KEY_FILE, value: "/etc/safefile/server.key" }
            - { name: SAFEFILE_IDENTITY_FILE, value: "/etc/safefile/identities.yaml" }
            - { name: SAFEFILE_POLICY_FILE, value: "/etc/safefile/policies.cedar" }
            # Two parsers of content rules run at once. When they pass the memory limit, the whole container is killed.
            - { name: SAFEFILE_PARSER_HEAP_BYTES_MAX, value: "536870912" }
            - { name: SAFEFILE_METRICS_LISTEN, value: "0.0.0.0:9464" }
            - { name: SAFEFILE_REDIS_USER, value: "safefile" }
            - { name: SAFEFILE_REDIS_PASSWORD_FILE, value: "/etc/safefile/redis-password" }
            - name: SAFEFILE_REDIS_URLS
              value: redis://safefile-redis-0.safefile-redis:6379,redis://safefile-redis-1.safefile-redis:6379,redis://safefile-redis-2.safefile-redis:6379
          ports:
            - { name: grpc, containerPort: 7420 }
            - { name: health, containerPort: 7421 }
            - { name: metrics, containerPort: 9464 }
          readinessProbe:
            grpc: { port: 7421 }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # Only the port: health is NOT_SERVING while the replica recovers, waits for old replicas or migrates, and while
          # the volume hangs. A restart helps none of these.
          startupProbe:
            tcpSocket: { port: 7421 }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            tcpSocket: { port: 7421 }
          lifecycle:
            # The Service needs a moment to take the pod out. Then SIGTERM drains the replica.
            preStop:
              exec: { command: [sleep, "5"] }
          resources:
            # The replica stays within memoryBytesMax, 512 MiB. The limit also has room for two parsers.
            requests: { cpu: 500m, memory: 640Mi }
            limits: { memory: 2Gi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/safefile, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: safefile }
        - name: secrets
          secret: { secretName: safefile }
---
# The name for clients. It has an address for each ready replica, so they fail over without waiting for a probe.
apiVersion: v1
kind: Service
metadata:
  name: safefile-replicas
spec:
  clusterIP: None
  # Only an upgrade to a new format sets this to true, for a minute or two.
  publishNotReadyAddresses: false
  selector: { app.kubernetes.io/name: safefile }
  ports:
    - { name: tls, port: 7420, targetPort: grpc }
---
# One stable address, for an ingress or a load balancer.
apiVersion: v1
kind: Service
metadata:
  name: safefile
spec:
  selector: { app.kubernetes.io/name: safefile }
  ports:
    - { name: tls, port: 7420, targetPort: grpc }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: safefile
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: safefile }
