import { type Attributes, metrics, type Observable } from "@opentelemetry/api";

const meter = metrics.getMeter("safefile");
const gauge = (name: string, unit: string, description: string): Observable =>
  meter.createObservableGauge(name, { unit, description });
const counter = (name: string, unit: string, description: string): Observable =>
  meter.createObservableCounter(name, { unit, description });

/**
 * The observable metrics, whose values are sampled at each export. Their attributes never name paths or callers (I15).
 */
const INSTRUMENTS = {
  processor: counter("process.cpu.time", "s", "Processor time of the replica, by mode."),
  memory: meter.createObservableUpDownCounter("process.memory.usage", { unit: "By", description: "Resident memory." }),
  uptime: gauge("process.uptime", "s", "How long the replica has run."),
  delayP99: gauge("nodejs.eventloop.delay.p99", "s", "The 99th percentile of the event loop's recent delays."),
  delayMax: gauge("nodejs.eventloop.delay.max", "s", "The longest of the event loop's recent delays."),
  serving: gauge("safefile.replica.serving", "", "1 while the replica takes calls, otherwise 0."),
  health: gauge("safefile.replica.health", "", "1 while a health check of the replica says SERVING, otherwise 0."),
  operations: gauge("safefile.operation.active", "{operation}", "Operations under way."),
  restores: gauge("safefile.restore.active", "{restore}", "Restores that run in this replica."),
  journal: counter("safefile.journal.written", "By", "What the replica has written to its journal."),
  replay: gauge("safefile.journal.replay", "By", "How much of its journal a replay would read after a power cut."),
  backlog: gauge("safefile.index.backlog", "{operation}", "Committed operations that the index does not have yet."),
  redisUp: gauge("safefile.redis.up", "", "1 when the Redis server takes writes, otherwise 0."),
  redisLatency: gauge("safefile.redis.latency", "s", "How long the Redis server took to answer a write."),
  volumeLatency: gauge("safefile.volume.latency", "s", "How long the volume last took to replace a small file."),
  volumeSize: gauge("safefile.volume.size", "By", "The size of the volume's file system."),
  volumeFree: gauge("safefile.volume.free", "By", "The space that is left on it."),
  logical: gauge("safefile.backup.logical", "By", "The sizes of the contents of all revisions, added up."),
  stored: gauge("safefile.backup.stored", "By", "What journals, objects and packs take on the volume."),
  incidentsOpen: gauge("safefile.incident.open", "{incident}", "Incidents of the volume that last, by kind."),
  incidentLast: gauge("safefile.incident.last", "s", "When the newest incident of a kind began, in Unix time; or 0."),
  certificate: gauge("safefile.certificate.remaining", "s", "How long the certificate of a setting is still valid."),
  webhook: gauge("safefile.webhook.pending", "{event}", "Events that the webhook has not taken yet."),
  logDropped: counter("safefile.log.dropped", "{line}", "Lines of the log that could not be written."),
  mirrorLag: gauge("safefile.mirror.lag", "s", "At most the changes of this time are not in the mirror."),
  mirrorSent: counter("safefile.mirror.sent", "By", "What the replica has sent to the mirror."),
};

export type Observe = (instrument: keyof typeof INSTRUMENTS, value: number, attributes?: Attributes) => void;

/**
 * Registers `read` to be called at each export. If `read` throws, the metrics of other callbacks are still exported.
 */
export function onExport(read: (observe: Observe) => void | Promise<void>): void {
  meter.addBatchObservableCallback(async (result) => {
    await read((instrument, value, attributes) => result.observe(INSTRUMENTS[instrument], value, attributes));
  }, Object.values(INSTRUMENTS));
}
