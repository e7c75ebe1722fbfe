import type { Logger } from "pino";
import type { Audit } from "../monitoring/audit/audit.js";
import type { Loops } from "./loops.js";

/** Begins this replica's chain, then seals, completes and shortens the audit trail until `signal` is aborted. */
export async function tendAudit(
  { trail, completion }: Audit,
  time: { readonly nowMs: number },
  config: { readonly auditSealMs: number },
  log: Logger,
  signal: AbortSignal,
  loops: Loops,
): Promise<void> {
  if (!trail) return;
  const complete = async (): Promise<void> => {
    const changes = await completion.run();
    if (changes > 0) log.info({ changes }, "added the last changes of dead replicas to the audit trail");
  };
  const sealed = Promise.withResolvers<void>();
  const seal = async (): Promise<void> => {
    await trail.seal().finally(sealed.resolve);
    const { segments, isEarly } = await trail.retain(time.nowMs);
    if (isEarly) log.warn({ segments }, "auditBytesMax removed audit entries that are younger than auditKeepMs");
  };
  loops.repeat("completion of the audit trail", signal, complete);
  loops.repeat("sealing of the audit trail", signal, seal, config.auditSealMs);
  // Changes are refused until the chain is on the volume. If that fails, reads are served all the same.
  if (!signal.aborted) await sealed.promise;
}
