import type * as grpc from "@grpc/grpc-js";
import { HealthImplementation } from "grpc-health-check";
import { SERVICES } from "./services.js";

/**
 * Maps each health condition to the service names under which health checks query it. docs/monitoring.md says when each
 * is SERVING.
 */
const NAMES = {
  serving: ["", ...SERVICES.map((service) => service.typeName)],
  takesChanges: ["safefile.changes"],
  storeReads: ["safefile.store"],
  published: ["safefile.publication"],
  historyKeepsUp: ["safefile.history"],
};

export type HealthFacts = Record<keyof typeof NAMES, boolean>;

type Watch = grpc.ServerWritableStream<unknown, unknown>;

/** The service `grpc.health.v1.Health`. */
export class Health {
  private readonly implementation = new HealthImplementation();
  readonly facts: Partial<HealthFacts> = {};
  private readonly watches = new Set<Watch>();

  constructor() {
    this.set({ serving: false, takesChanges: false, storeReads: false, published: true, historyKeepsUp: true });
  }

  /** Updates the health conditions. Unchanged values are skipped, so that watchers get no duplicate messages. */
  set(facts: Partial<HealthFacts>): void {
    for (const [fact, value] of Object.entries(facts) as [keyof HealthFacts, boolean][]) {
      if (this.facts[fact] === value) continue;
      this.facts[fact] = value;
      for (const name of NAMES[fact]) this.implementation.setStatus(name, value ? "SERVING" : "NOT_SERVING");
    }
  }

  addTo(server: grpc.Server): void {
    this.implementation.addToServer({
      addService: (definition, handlers) => {
        const watch = (call: Watch): void => {
          this.watches.add(call.once("cancelled", () => this.watches.delete(call)));
          (handlers.watch as (call: Watch) => void)(call);
        };
        server.addService(definition, { ...handlers, watch });
      },
    });
  }

  /** Ends all health watches. A load balancer never ends its watch, which would delay the shutdown. */
  endWatches(): void {
    for (const call of this.watches) call.end();
  }
}
