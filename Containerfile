# The image of a replica. Its context is the directory of `make packages`:
#
#   docker build -f Containerfile -t localhost/safefile:0.8.0 dist/packages
#
# BASE may be any image with apt and glibc. podman and buildah need `--format docker`, or they drop the health check.
ARG BASE=docker.io/library/debian:bookworm-slim
FROM ${BASE}

# redis-check-rdb is the Redis server under another name, and its package brings no service.
RUN apt-get update \
 && apt-get install -y --no-install-recommends redis-tools tini \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && ln -s /usr/bin/redis-check-rdb /usr/local/bin/redis-server \
 && ln -s /opt/safefile/bin/safefile /opt/safefile/bin/safefile-server /usr/local/bin/ \
 && groupadd --gid 10001 safefile \
 && useradd --uid 10001 --gid 10001 --no-create-home --no-log-init --shell /usr/sbin/nologin safefile \
 && install -d -o safefile -g safefile /data
ADD safefile-*-linux-*.tar.gz /opt/

LABEL org.opencontainers.image.title="Safefile" org.opencontainers.image.licenses="Apache-2.0"
# A number, so that Kubernetes can check runAsNonRoot.
USER 10001:10001
# Nothing else is written, so the root file system may be read-only.
VOLUME /data
EXPOSE 7420
# The health check has an address of its own, which speaks no TLS.
ENV SAFEFILE_HEALTH_LISTEN=127.0.0.1:7421
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s \
  CMD safefile health --address "$SAFEFILE_HEALTH_LISTEN" --timeout 5s || exit 1
STOPSIGNAL SIGTERM
# As process 1, a replica that still waits for Redis would ignore SIGTERM.
ENTRYPOINT ["tini", "-s", "--", "safefile-server"]
CMD ["/data"]
