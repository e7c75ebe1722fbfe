import type { Incidents } from "../monitoring/incidents/incidents.js";

/** The volume keeps a limited number of incidents, and each one calls the webhook. */
export const OWN_INCIDENTS_MAX = 100;

/**
 * The open incidents of one topic, one for each schedule. One cause, such as a full volume, may hit thousands of
 * schedules. Those beyond the limit share one incident, and get their own when they are reported again and a place is free.
 */
export class ScheduleIncidents {
  private readonly own = new Set<string>();
  private readonly shared = new Set<string>();

  constructor(
    private readonly incidents: Pick<Incidents, "open" | "close">,
    private readonly topic: "capture" | "schedule",
    private readonly sharedMessage: string,
  ) {}

  open(name: string, path: string, message: string): void {
    const { incidents, topic, own } = this;
    if (own.has(name) || own.size < OWN_INCIDENTS_MAX) {
      own.add(name);
      incidents.open(`${topic} ${name}`, { kind: "CAPTURE", path, message });
      this.unshare(name);
    } else {
      this.shared.add(name);
      incidents.open(`many-${topic}s`, { kind: "CAPTURE", message: this.sharedMessage });
    }
  }

  close(name: string): void {
    this.own.delete(name);
    this.incidents.close(`${this.topic} ${name}`);
    this.unshare(name);
  }

  private unshare(name: string): void {
    if (this.shared.delete(name) && this.shared.size === 0) this.incidents.close(`many-${this.topic}s`);
  }
}
