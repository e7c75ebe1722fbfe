apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: safefile
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: safefile }
  policyTypes: [Ingress, Egress]
  # Labelled pods of this namespace, and all pods of labelled namespaces.
  ingress:
    - from:
        - podSelector:
            matchLabels: { safefile-client: "true" }
        - namespaceSelector:
            matchLabels: { safefile-client: "true" }
      ports: [{ port: 7420 }]
    # Prometheus, labelled in the same way. The metrics have no authentication.
    - from:
        - podSelector:
            matchLabels: { safefile-monitor: "true" }
        - namespaceSelector:
            matchLabels: { safefile-monitor: "true" }
      ports: [{ port: 9464 }]
  # Redis, DNS and HTTPS. Add what has other ports: a proxy, MinIO, a collector of telemetry, a credentials agent.
  egress:
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: safefile-redis }
      ports: [{ port: 6379 }]
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    # A mirror in S3, the webhook and issuers of tokens. Narrow this with `to`, or remove it if you use none of them.
    - ports: [{ port: 443 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: safefile-redis
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: safefile-redis }
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: safefile }
      ports: [{ port: 6379 }]
