#!/usr/bin/env bash
# make-secrets.sh DIR [NAME...] makes the credentials for deploy/compose or deploy/kubernetes in the new directory DIR.
# The certificate of the replicas is valid for a year, for safefile, localhost, 127.0.0.1 and each DNS name NAME.
# With safefile and safefile.*, it is also valid for the headless Service of Kubernetes, safefile-replicas.
set -euo pipefail
fail() { printf '%s\n' "$*" >&2 && exit 2; }

[[ ${1:--} != -* ]] || fail "usage: make-secrets.sh DIR [NAME...]"
[[ ! -e $1 ]] || fail "$1 exists, and was left as it is. New credentials need a new directory."
[[ $(openssl version) =~ ^OpenSSL\ [3-9] ]] || fail "This needs OpenSSL 3 or newer."
names=DNS:safefile,DNS:safefile-replicas,DNS:localhost,IP:127.0.0.1
for name in "${@:2}"; do
  [[ $name =~ ^[A-Za-z0-9.-]+$ && $name == *[A-Za-z]* ]] || fail "$name is no DNS name."
  names+=,DNS:$name
  [[ $name != safefile.* ]] || names+=,DNS:safefile-replicas.${name#safefile.}
done
umask 077
mkdir -p "$1"
cd "$1"

for key in ca.key server.key; do openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$key"; done

# The certificates begin an hour ago, for clients whose clock is behind. In OpenSSL 3.0 only `ca` can set that time.
ago=$(($(date +%s) - 3600))
start=$(date -u -d "@$ago" +%Y%m%d%H%M%SZ 2>/dev/null || date -u -r "$ago" +%Y%m%d%H%M%SZ)
mkdir signing
: >signing/index
cat >signing/config <<END
[ca]
default_ca = own
[own]
database = signing/index
new_certs_dir = signing
rand_serial = yes
default_md = default
policy = policy
[policy]
commonName = supplied
[authority]
subjectKeyIdentifier = hash
basicConstraints = critical,CA:TRUE
keyUsage = critical,keyCertSign,cRLSign
[server]
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
basicConstraints = critical,CA:FALSE
subjectAltName = $names
END
sign() { # FILE SUBJECT OPTION...
  openssl req -new -config /dev/null -key "$1.key" -subj "/CN=$2" -out signing/request
  openssl ca -batch -notext -config signing/config -keyfile ca.key -startdate "$start" -in signing/request -out "$1.pem" "${@:3}" \
    2>signing/log || fail "OpenSSL has made no certificate: $(cat signing/log)"
}
sign ca "Safefile authority" -selfsign -extensions authority -days 3650
sign server safefile -cert ca.pem -extensions server -days 365
rm -r signing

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
# Nobody can log in as this user. Redis reads its files back with that user's rights, and drops what they do not allow.
user default off resetpass ~* &* +@all
# Health checks log in with any password, and can only send PING.
user health on nopass resetkeys resetchannels -@all +ping
user safefile on #$(hash_of redis-password) ~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time
END

# Compose mounts each file with its mode, and the containers run as another user. The directory keeps other users out.
chmod 644 ca.pem server.pem server.key identities.yaml policies.cedar redis-password redis.conf
