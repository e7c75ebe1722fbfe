# Three independent servers that vote on leases. One of them also holds the index. Any one may fail.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: safefile-redis
spec:
  replicas: 3
  serviceName: safefile-redis
  podManagementPolicy: Parallel
  # A restarted server may sit out one lease (leaseMs), so an update waits longer than that before the next one.
  minReadySeconds: 15
  selector:
    matchLabels: { app.kubernetes.io/name: safefile-redis }
  template:
    metadata:
      labels: { app.kubernetes.io/name: safefile-redis }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: safefile-redis }
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
        fsGroup: 10001
      containers:
        - name: safefile-redis
          image: localhost/safefile:0.8.0
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          command: [redis-server]
          args: [/etc/safefile/redis.conf]
          ports:
            - { name: redis, containerPort: 6379 }
          readinessProbe:
            exec: { command: [redis-cli, -e, --no-auth-warning, --user, health, --pass, any, ping] }
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            tcpSocket: { port: 6379 }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/safefile, readOnly: true }
      volumes:
        - name: secrets
          secret: { secretName: safefile-redis }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: safefile-redis
spec:
  clusterIP: None
  # Otherwise DNS caches would keep "no such name" for a while after each restart.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: safefile-redis }
  ports:
    - { name: redis, port: 6379, targetPort: redis }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: safefile-redis
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: safefile-redis }
