import { z } from "zod";
import { EVIDENCE_KINDS } from "../../model/damage.js";

export const INCIDENT_KINDS = [
  "REPLICA_DEAD",
  "OPERATION_FENCED",
  "EXTERNAL_CHANGE",
  "CORRUPTION",
  "DURABILITY",
  "REPLAY",
  "VOLUME",
  "INDEX",
  "LOCK_BROKEN",
  "CLOCK",
  "ACCESS",
  "CAPTURE",
  "MIRROR",
  "ALARM",
] as const;
export type IncidentKind = (typeof INCIDENT_KINDS)[number];

const DescribedEvidence = z.object({
  kind: z.enum([...EVIDENCE_KINDS, "DIRECTORY_LOST"]),
  files: z.number(),
  path: z.string(),
  example: z.string(),
  suffix: z.string(),
  description: z.string(),
});

/**
 * A record of something that went wrong, in the form in which the volume keeps it. It may name paths, since it lies on
 * the same volume as the files. It never holds their content (I15).
 */
export const Incident = z.object({
  /** A ULID. The incident of a dead replica has the id of its incarnation, so that several survivors record it once. */
  id: z.string().regex(/^[0-9A-HJKMNP-TV-Z]{26}$/),
  kind: z.enum(INCIDENT_KINDS),
  createTimeMs: z.number(),
  /** Missing while the condition lasts. */
  resolveTimeMs: z.number().optional(),
  /** The incarnation that noticed it. */
  incarnation: z.string(),
  /** The incarnation that it is about, for the kinds that concern a single one; otherwise empty. */
  subject: z.string().default(""),
  operation: z.string().default(""),
  outcome: z.enum(["COMMITTED", "NOT_COMMITTED", "UNKNOWN"]).optional(),
  path: z.string().default(""),
  revision: z.number().default(0),
  message: z.string(),
  traceId: z.string().default(""),
  /** The key of `Incidents.open`, by which another replica can resolve it. Missing up to version 0.4.0. */
  condition: z.string().optional(),
  /** For the kind ALARM, which belongs to no replica and lasts until a person closes it. */
  alarm: z
    .object({
      ...{ files: z.number(), deleted: z.number(), rewritten: z.number(), isGone: z.boolean() },
      ...{ captureId: z.string(), snapshot: z.string(), snapshotMs: z.number(), command: z.string() },
      evidence: z.array(DescribedEvidence).optional(),
      laterSnapshot: z.string().optional(),
    })
    .optional(),
});
export type Incident = z.infer<typeof Incident>;

/** What the part that noticed an incident reports. `Incidents` adds id, time and incarnation. */
export type Noticed = Partial<Omit<Incident, "id" | "incarnation">> & Pick<Incident, "kind" | "message">;

/** Whether a reader of the incident's path may see it. A replay is about the volume, although it may name a path. */
export const isOfOnePath = ({ path, kind }: Incident): boolean => path !== "" && kind !== "REPLAY";

/** Follows the path in a message about `count` paths. */
export const andMore = (count: number): string => (count > 1 ? ` and ${count - 1} more` : "");

/** Removes "and N more" from the message, since a reader of the first path may have no access to the others. */
export function withoutMore(incident: Incident): Incident {
  const [before = "", ...after] = incident.message.split(` on ${incident.path} and `);
  if (after.length === 0) return incident;
  const rest = after.join(` on ${incident.path} and `).replace(/^\d+ more/, "");
  return { ...incident, message: `${before} on ${incident.path}${rest}` };
}
