import type { Logger } from "pino";
import type { DependencyReport } from "../model/dependency-report.js";
import type { IncidentKind } from "../monitoring/incidents/incident.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";

/**
 * The minimum time before an open incident is replaced because its error message has changed. Without it, two
 * alternating errors would create a flood of incidents.
 */
const REOPEN_MS = 60_000;

/**
 * Reports failures of the replica's external dependencies, such as Redis or the mirror. Each failure is logged with its
 * cause, and has an open incident until the dependency works again.
 */
export class Dependencies {
  private readonly failing = new Map<string, { readonly kind: IncidentKind; readonly message: string }>();
  /** The message of each open incident, and since when it is open. */
  private readonly shown = new Map<string, { readonly message: string; readonly sinceMs: number }>();
  private incidents: Incidents | undefined;

  constructor(private readonly log: Logger) {}

  /**
   * Starts recording incidents, including those for current failures. This is separate from the constructor because
   * incidents are stored on the volume, and some dependencies can fail before the volume is open.
   */
  recordIn(incidents: Incidents): void {
    this.incidents = incidents;
    for (const [what, { kind, message }] of this.failing) this.show(what, kind, message);
  }

  reportAs(kind: IncidentKind): DependencyReport {
    return {
      failed: (what, message) => {
        this.show(what, kind, message);
        if (this.failing.get(what)?.message === message) return;
        this.failing.set(what, { kind, message });
        this.log.error({ what, error: message }, "something that the replica depends on fails");
      },
      works: (what) => {
        if (!this.failing.delete(what)) return;
        this.log.info({ what }, "something that the replica depends on works again");
        this.shown.delete(what);
        this.incidents?.close(what);
      },
    };
  }

  private show(what: string, kind: IncidentKind, message: string): void {
    const shown = this.shown.get(what);
    if (!this.incidents || (shown && (shown.message === message || performance.now() - shown.sinceMs < REOPEN_MS)))
      return;
    this.shown.set(what, { message, sinceMs: performance.now() });
    this.incidents.close(what);
    this.incidents.open(what, { kind, message });
  }
}
