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
  # Redis and DNS. Add your collector of telemetry, the receiver of your webhook and your issuer of tokens.
  egress:
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: safefile-redis }
      ports: [{ port: 6379 }]
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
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
