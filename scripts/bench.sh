#!/usr/bin/env bash
# Runs `make bench CASE=NAME`. Without a name, it runs the usual cases, both trees and the share.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

cases() {
  cat <<'END'
make bench CASE=NAME, where NAME is one of:
  peers     install what the others compare with: etcd, MinIO, SeaweedFS, restic; once, in a few minutes
  quick     the usual cases in two minutes; prints only
  headline  overwrites beside other servers and traced, the cluster and a volume with latency, in ten minutes
  trees     commands on whole trees beside restic and rsync, in four minutes; needs the peers
  share     damage, deletion and restore of a share of 300,000 files beside restic; needs the peers
  mount     grep -r over a mounted snapshot of FILES (8000) files beside `restic mount`, in ROUNDS (3) rounds;
            needs Go, FUSE, and the peers or a restic in SAFEFILE_BENCH_RESTIC
  locks     leases against npm redlock, a bare SET NX and, where there is Go to build it, etcd
  network   overwrites on GlusterFS and CephFS beside the loop by hand, in ROUNDS (5) rounds; needs root
  paired    this replica beside a released one, AGAINST=0.7.0, or one without the direct gRPC path, AGAINST=plain;
            WORKLOADS=restore gives the latency of other writers during a restore, WORKLOADS=trees the tree commands,
            WORKLOADS=processor their processor time, and WORKLOADS=overwrite that of a small write
  pairs     every pair of long calls, at one replica and at two; fails if one waits too long for the other;
            ONLY='2: .*purge' chooses titles, FILES (100) is the size of each tree, ORDERS=both swaps the replicas
  past      processor time and memory of reads of the past, in a captured tree of FILES (20000) files
  snapshots processor time of the work on one tree, beside 1,000 and beside 100,000 snapshots of other trees
  starts    processor time of `safefile stat` and of a replica's start; COMMAND=PATH measures an installed command
END
}

usual() {
  node dist/bench/main.js
  if [[ -z ${SAFEFILE_BENCH_CASES:-} ]]; then
    node dist/bench/trees/main.js
    TREE=photos node dist/bench/trees/main.js
    node dist/bench/share/main.js
  fi
  node dist/scripts/docs/main.js
}

case ${1:-} in
  "") usual ;;
  headline) SAFEFILE_BENCH_CASES="Beside other servers,Traces,Cluster,Volume with" SAFEFILE_BENCH_RECORD=1 usual ;;
  quick) exec node dist/bench/main.js quick ;;
  peers) exec scripts/peers.sh ;;
  locks)
    scripts/peers.sh etcd >&2
    exec node dist/bench/locks/main.js
    ;;
  trees | share | network | paired | pairs) exec node "dist/bench/$1/main.js" ;;
  mount | past | snapshots | starts) exec node "dist/bench/$1.js" ;;
  help) cases ;;
  *)
    echo "There is no benchmark \"$1\"." >&2
    cases >&2
    exit 2
    ;;
esac
