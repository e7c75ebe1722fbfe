import type { Logger } from "pino";
import type { Components } from "./wiring/assembly.js";

/**
 * The last step of a graceful shutdown. It releases this replica's leases (locks), and marks its incarnation as closed.
 * Other replicas then need not wait for a timeout.
 *
 * If the outcome of a change is unknown, this throws and leaves the incarnation open, so that another replica recovers
 * it as after a crash. Closing would skip that recovery, and a committed change could be taken for an aborted one (I1,
 * I7).
 */
export async function handOver(
  { engine, notices, audit, peers }: Components,
  config: { readonly drainGraceMs: number },
  endBackground: () => Promise<void>,
  log: Logger,
): Promise<void> {
  const { announcer, checkpointer, writer, leases, survivor } = engine;
  const limit = AbortSignal.timeout(config.drainGraceMs);
  await leases.quiet(limit);
  await engine.batons.kept.passAllOn();
  await announcer.drained(limit);
  await endBackground();
  await peers.setConnected(false).catch(() => undefined);
  notices.incidents.recordOpen();
  await notices.incidents.written();
  const changes = engine.pipeline.size + engine.large.size;
  if (changes > 0) throw new Error(`${changes} changes have not ended`);
  const left = whatIsLeft(announcer.backlog, notices.allResolved);
  // Ignore a failure: other replicas add the missing audit entries of a closed incarnation.
  await audit.trail?.flush().catch(() => undefined);
  await checkpointer.stop(left ? "next" : "final");
  await writer.close();
  if (left) throw new Error(left);
  if (!(await survivor.closeOwn())) throw new Error("a staged file is left");
  log.info("closed this run of the replica; nothing of it is left to resolve");
}

/** Returns the reason why the incarnation must stay open for another replica to recover; undefined if none. */
function whatIsLeft(backlog: number, allResolved: boolean): string | undefined {
  if (backlog > 0) return "Redis does not have all changes yet";
  return allResolved ? undefined : "the outcome of a change is in doubt";
}
