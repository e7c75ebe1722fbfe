import type { Logger } from "pino";
import type { Config } from "../../config/config.js";
import { Mirror } from "../../mirror/mirror.js";
import type { MirrorStore } from "../../mirror/stores/store.js";
import type { DependencyReport } from "../../model/dependency-report.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import { onExport } from "../../monitoring/telemetry/gauges.js";
import type { Engine } from "./engine.js";

interface Around {
  readonly store: MirrorStore;
  readonly volumeId: string;
  readonly report: DependencyReport;
  readonly incidents: Incidents;
  readonly log: Logger;
}

/**
 * Builds the mirror, which copies the history to a second location. Its events go to the log, incidents and metrics.
 */
export function buildMirror(engine: Engine, config: Config, { report, incidents, log, ...outside }: Around): Mirror {
  const mirror = new Mirror(engine, { ...outside, keys: engine.history.packs.keys }, config, {
    ...report,
    fetched: (controlPath) => {
      const message = `${controlPath} was damaged or missing, and was fetched from the mirror. Check the disk, and what else writes to .safefile.`;
      log.warn({ file: controlPath }, "a file was fetched from the mirror");
      incidents.report({ kind: "CORRUPTION", message }, `verify ${controlPath}`);
    },
    harmed: (what) => {
      const message = `The mirror ${outside.store.url} ${what}. The present history is shipped anew, but earlier states may be gone or lack files. Check its disk and mount, who may change it, and the lifecycle rules of a bucket.`;
      log.warn(`the mirror ${what}`);
      incidents.report({ kind: "MIRROR", message }, what);
    },
    warn: (what, error) => log.warn({ error: String(error) }, what),
  });
  onExport((observe) => {
    observe("mirrorLag", mirror.lagMs / 1_000);
    observe("mirrorSent", mirror.sentBytes);
  });
  return mirror;
}
