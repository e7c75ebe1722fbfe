# Run `../make-secrets.sh secrets` first: see docs/reference/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [volume.yaml, replicas.yaml, redis.yaml, network-policies.yaml]
images:
  - name: localhost/safefile
    newName: localhost/safefile # the image in your registry
secretGenerator:
  - name: safefile
    files:
      - secrets/server.pem
      - secrets/server.key
      - secrets/identities.yaml
      - secrets/policies.cedar
      - secrets/redis-password
  - name: safefile-redis
    files: [secrets/redis.conf]
# Replicas read changed files by themselves, so a new secret need not replace their pods.
generatorOptions: { disableNameSuffixHash: true }
