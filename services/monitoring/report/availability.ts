import type { ReplicaStatus } from "./page.js";

/** One run of a replica, as assessed by the replica that builds the report. */
export interface JudgedReplica {
  readonly incarnation: string;
  /** The last status that the replica has written to the volume. */
  readonly status: ReplicaStatus;
  readonly state: ReplicaStatus["state"];
  /** Whether the replica's periodic status is overdue, although the replica has not ended. */
  readonly isSilent: boolean;
  /** The last time at which the replica is known to have worked. */
  readonly seenMs: number;
}

export interface Outage {
  readonly kind: "REPLICA_DEAD" | "REPLICA_SILENT" | "REDIS_UNREACHABLE";
  readonly address: string;
  readonly message: string;
  readonly incarnation?: string;
  readonly seenMs?: number;
  /** For REDIS_UNREACHABLE: the addresses of the replicas that cannot reach the server. */
  readonly replicas?: string[];
}

export interface AvailabilityReport {
  readonly replicasServing: number;
  readonly outages: readonly Outage[];
}

/** The address to show for a replica. Before it listens, that is its host name with a short id. */
export const reportedAddressOf = ({ incarnation, status }: Pick<JudgedReplica, "incarnation" | "status">): string =>
  status.address ?? `${status.host}/${incarnation.slice(-4)}`;

export const hasReplicaEnded = ({ state }: JudgedReplica): boolean => state === "STOPPED" || state === "DEAD";

/** Decides which replicas and Redis servers need an operator now. The `retired` incarnations do not. */
export function availabilityOf(
  replicas: readonly JudgedReplica[],
  retired: readonly string[] = [],
): AvailabilityReport {
  const oldestFirst = replicas.toSorted((left, right) => left.status.startMs - right.status.startMs);
  const serving = oldestFirst.filter(({ state, isSilent }) => state === "SERVING" && !isSilent);
  // A replica that was killed while draining was meant to stop, so it is no outage.
  const missing = unreplaced(oldestFirst).filter(
    ({ incarnation, state, status, isSilent }) =>
      isSilent || (state === "DEAD" && status.state !== "DRAINING" && !retired.includes(incarnation)),
  );
  return { replicasServing: serving.length, outages: [...missing.map(replicaOutage), ...redisOutages(serving)] };
}

/**
 * The replicas that no longer serve and have not been replaced. No setting says how many replicas there should be, so
 * each new replica is assumed to replace one earlier replica. That is the earlier replica with the same address, if
 * any. Otherwise it is the last replica that ended before the new one started, since containers restart at new
 * addresses.
 *
 * Cleanly stopped replicas take part in this matching, too. Suppose that A is dead, and B is stopped and restarted. The
 * new replica must count as replacing B, or the outage of A would be hidden. Replicas that have never served are
 * ignored.
 */
function unreplaced(oldestFirst: readonly JudgedReplica[]): JudgedReplica[] {
  let gone: JudgedReplica[] = [];
  for (const replica of oldestFirst) {
    const { state, host, address, startMs } = replica.status;
    if (state === "RECOVERING") continue;
    const predecessor =
      gone.findLast(({ status }) => address !== undefined && status.address === address && status.host === host) ??
      gone.findLast(({ seenMs }) => seenMs <= startMs);
    gone = gone.filter((each) => each !== predecessor);
    if (replica.state !== "SERVING" || replica.isSilent)
      gone = [...gone, replica].sort((left, right) => left.seenMs - right.seenMs);
  }
  return gone;
}

/**
 * Names a replica in a message. The host is added if the address does not show it, as with loopback or a Unix socket.
 */
export function nameOf(replica: Pick<JudgedReplica, "incarnation" | "status">): string {
  const address = reportedAddressOf(replica);
  const { host } = replica.status;
  return address.split(/[:/]/)[0] === host ? address : `${address} on ${host}`;
}

function replicaOutage(replica: JudgedReplica): Outage {
  const { incarnation, seenMs, isSilent } = replica;
  const finding = isSilent
    ? "is silent: it hangs, or cannot write to the volume. Check its process and its host."
    : `is dead and not replaced. Start it again, and look in its log for the reason. To do without it, run \`safefile close-incident ${incarnation}\`.`;
  const kind = isSilent ? "REPLICA_SILENT" : "REPLICA_DEAD";
  return {
    kind,
    address: reportedAddressOf(replica),
    incarnation,
    seenMs,
    message: `Replica ${nameOf(replica)} ${finding}`,
  };
}

function redisOutages(serving: readonly JudgedReplica[]): Outage[] {
  const servers = new Set(serving.flatMap(({ status }) => status.load?.redisUnreachable ?? []));
  return [...servers].sort().map((address) => {
    const affected = serving.filter(({ status }) => status.load?.redisUnreachable?.includes(address));
    const names = `${affected.length === 1 ? "replica" : "replicas"} ${affected.map(nameOf).join(", ")}`;
    const whom = affected.length === serving.length ? "any replica" : names;
    const [refusal] = affected.flatMap(({ status }) => status.load?.redisRefusals?.[address] ?? []);
    const message = refusal ?? `Redis ${address} does not answer ${whom}. Check that server and the network to it.`;
    return { kind: "REDIS_UNREACHABLE", address, replicas: affected.map(reportedAddressOf), message };
  });
}
