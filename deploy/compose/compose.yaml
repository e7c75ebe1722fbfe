# Three replicas on one volume, with three Redis servers. Run `../make-secrets.sh secrets` first: see docs/reference/containers.md.
name: safefile

x-container: &container
  image: ${IMAGE:-localhost/safefile:0.8.0}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

x-replica: &replica
  <<: *container
  environment:
    SAFEFILE_LISTEN: 0.0.0.0:7420
    SAFEFILE_TLS_CERT_FILE: /run/secrets/server.pem
    SAFEFILE_TLS_KEY_FILE: /run/secrets/server.key
    SAFEFILE_IDENTITY_FILE: /run/secrets/identities.yaml
    SAFEFILE_POLICY_FILE: /run/secrets/policies.cedar
    SAFEFILE_REDIS_USER: safefile
    SAFEFILE_REDIS_PASSWORD_FILE: /run/secrets/redis-password
    SAFEFILE_REDIS_URLS: redis://redis-1:6379,redis://redis-2:6379,redis://redis-3:6379
  secrets: [server.pem, server.key, identities.yaml, policies.cedar, redis-password]
  volumes: ["data:/data"]
  networks: [default, redis]
  # For the order of stopping: a replica needs Redis while it drains.
  depends_on: [redis-1, redis-2, redis-3]
  # Longer than drainMs and drainGraceMs together.
  stop_grace_period: 30s

x-redis: &redis
  <<: *container
  entrypoint: [redis-server]
  command: [/run/secrets/redis.conf]
  secrets: [redis.conf]
  networks: [redis]
  healthcheck:
    test: [CMD, redis-cli, -e, --no-auth-warning, --user, health, --pass, any, ping]
    interval: 10s

services:
  replica-1:
    <<: *replica
    ports: ["127.0.0.1:7420:7420"]
  replica-2:
    <<: *replica
    ports: ["127.0.0.1:7430:7420"]
  replica-3:
    <<: *replica
    ports: ["127.0.0.1:7440:7420"]
  redis-1:
    <<: *redis
    volumes: ["redis-1:/data"]
  redis-2:
    <<: *redis
    volumes: ["redis-2:/data"]
  redis-3:
    <<: *redis
    volumes: ["redis-3:/data"]

networks:
  default: {}
  redis: { internal: true }

volumes:
  data: {}
  redis-1: {}
  redis-2: {}
  redis-3: {}

secrets:
  server.pem: { file: secrets/server.pem }
  server.key: { file: secrets/server.key }
  identities.yaml: { file: secrets/identities.yaml }
  policies.cedar: { file: secrets/policies.cedar }
  redis-password: { file: secrets/redis-password }
  redis.conf: { file: secrets/redis.conf }
