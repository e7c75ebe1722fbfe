import { AdminService, isReason, type SafefileClient } from "@safefile/client";
import { CONF, LEADER } from "./guards.js";
import { PATIENCE_MS, type Retrier } from "./retrier.js";
import { CALLER_LOCKS_MAX } from "./settings.js";
import { Violation } from "./violation.js";

const TRAIL = "the audit trail";
const REFUSED = `${CONF}/refused.json`;

/** Makes calls that the guards must refuse, so that a run cannot pass with a guard that is off. */
export class GuardProbe {
  refusals = 0;
  auditEvents = 0;
  private readonly callers: Readonly<Record<"expired" | "follower" | "publisher" | "leader" | "admin", Retrier>>;

  constructor(as: (subject: string, lifeSeconds?: number) => Retrier) {
    const expired = as("publisher", -3_600);
    this.callers = {
      expired,
      follower: as("follower"),
      publisher: as("publisher"),
      leader: as("leader"),
      admin: as("admin"),
    };
  }

  async round(): Promise<void> {
    const { expired, follower, publisher } = this.callers;
    await this.expect("UNAUTHENTICATED", expired, (client) => client.write(REFUSED, "1"));
    await this.expect("PERMISSION_DENIED", follower, (client) => client.write(REFUSED, "1"));
    await this.expect("CONTENT_REJECTED", publisher, (client) => client.write(REFUSED, '"one"'));
  }

  /** Call it after the last kill, which could leave a lock without a holder. */
  async judge(): Promise<void> {
    const { leader, admin } = this.callers;
    await this.round();
    await this.expect("LIMIT_EXCEEDED", leader, async (client) => {
      await using locks = new AsyncDisposableStack();
      for (let at = 0; at <= CALLER_LOCKS_MAX; at++) locks.use(await client.locks.hold(`${LEADER}/spare-${at}`));
    });
    const { problems, eventCount } = await admin.call(TRAIL, (client, signal) =>
      client.call(AdminService.method.verifyAudit, {}, { signal, deadlineMs: PATIENCE_MS }),
    );
    if (problems.length > 0) throw Violation.at(TRAIL, "it is intact", problems.join(" "));
    this.auditEvents = Number(eventCount);
    const reads = { identity: "jwt:soak/follower", method: "ReadFiles", pageSize: 1 };
    await admin.call(TRAIL, async (client, signal) => {
      const ask = (pageToken: string) =>
        client.call(AdminService.method.listAuditEvents, { ...reads, pageToken }, { signal });
      for (let page = await ask(""); page.events.length === 0; page = await ask(page.nextPageToken))
        if (!page.nextPageToken) throw Violation.at(TRAIL, "it has the reads of the followers", "none");
    });
  }

  private async expect(
    reason: Parameters<typeof isReason>[1],
    caller: Retrier,
    call: (client: SafefileClient) => Promise<unknown>,
  ): Promise<void> {
    await caller.call(REFUSED, async (client) => {
      try {
        await call(client);
      } catch (error) {
        if (isReason(error, reason)) return;
        throw error;
      }
      throw Violation.at(REFUSED, `a call is refused with ${reason}`, "it has succeeded");
    });
    this.refusals += 1;
  }
}
