#!/usr/bin/env bash
# make-secrets.sh DIR [NAME...] makes the credentials for deploy/compose or deploy/kubernetes in the new directory DIR.
# The certificate of the replicas is valid for a year, for safefile, localhost, 127.0.0.1 and each DNS name NAME.
set -euo pipefail
fail() { printf '%s\n' "$*" >&2 && exit 2; }

[[ ${1:--} != -* ]] || fail "usage: make-secrets.sh DIR [NAME...]"
[[ ! -e $1 ]] || fail "$1 exists, and was left as it is. New credentials need a new directory."
[[ $(openssl version) =~ ^OpenSSL\ [3-9] ]] || fail "This needs OpenSSL 3 or newer."
names=DNS:safefile,DNS:localhost,IP:127.0.0.1
for name in "${@:2}"; do
  [[ $name =~ ^[A-Za-z0-9.-]+$ && $name == *[A-Za-z]* ]] || fail "$name is no DNS name."
  names+=,DNS:$name
done
umask 077
mkdir -p "$1"
cd "$1"

for key in ca.key server.key; do openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$key"; done
openssl req -x509 -key ca.key -days 3650 -subj "/CN=Safefile authority" -out ca.pem
openssl req -x509 -key server.key -CA ca.pem -CAkey ca.key -days 365 -subj /CN=safefile \
  -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=$names" -out server.pem

for secret in admin.token redis-password; do openssl rand -hex 32 >"$secret"; done
hash_of() { tr -d '\n' <"$1" | openssl dgst -sha256 -r | cut -d ' ' -f 1; }
cat >identities.yaml <<END
tokens:
  - { name: admin, sha256: "$(hash_of admin.token)" }
END
cat >policies.cedar <<'END'
@id("admin") permit (principal == Safefile::Identity::"token:admin", action, resource);
END
cat >redis.conf <<END
dir /data
appendonly yes
appendfsync always
save ""
hash-max-ziplist-value 128
# Without a password, a client can only send the PING of a health check.
protected-mode no
user default on nopass resetkeys resetchannels -@all +ping
user safefile on #$(hash_of redis-password) ~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time
END

# Compose mounts each file with its mode, and the containers run as another user. The directory keeps other users out.
chmod 644 ca.pem server.pem server.key identities.yaml policies.cedar redis-password redis.conf
