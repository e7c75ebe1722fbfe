import type { Logger } from "pino";
import type { DependencyReport } from "../model/dependency-report.js";
import type { IncidentKind } from "../monitoring/incidents/incident.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";

/** An open incident is replaced by one with a newer cause only after this time, since causes may alternate. */
const REOPEN_MS = 60_000;

/**
 * Shows each failure of something on which the replica depends, with its cause: in the log, and as an open incident.
 */
export class Dependencies {
  private readonly failing = new Map<string, { readonly kind: IncidentKind; readonly message: string }>();
  /** The message of each open incident, and since when it is open. */
  private readonly shown = new Map<string, { readonly message: string; readonly sinceMs: number }>();
  private incidents: Incidents | undefined;

  constructor(private readonly log: Logger) {}

  /**
   * Starts recording incidents, including the current failures. Incidents are stored on the volume, which is opened
   * after some dependencies.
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
