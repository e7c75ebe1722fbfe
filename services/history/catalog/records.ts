/** The schemas of the catalog's records. They reject unknown fields, and give the known ones a fixed order. */

import { z } from "zod";
import type { CapturedTree } from "../../model/captured-state.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { Snapshot } from "../../model/snapshot.js";

const whole = z.number().int().nonnegative();

const Finding = z.strictObject({
  ...{ files: whole, deleted: whole, rewritten: whole },
  ...{ isGone: z.boolean(), captureId: z.string(), timeMs: z.number(), isRuinous: z.boolean().optional() },
});

const Role = z.discriminatedUnion("is", [
  z.strictObject({ is: z.literal("restore point") }),
  // A stored manifest may have `isOver`, which nothing reads.
  z.strictObject({ is: z.literal("precaution"), isOver: z.boolean().optional() }),
  z.strictObject({ is: z.literal("good state"), incident: z.string(), finding: Finding.optional() }),
  z.strictObject({
    ...{ is: z.literal("former good state"), incident: z.string(), alarmMs: z.number(), finding: Finding.optional() },
    outcome: z.enum(["unsettled", "mended", "accepted", "returned"]).optional(),
    ...{ filesAccepted: whole.optional(), settledMs: z.number().optional() },
  }),
]);

export const StoredSnapshot = z.strictObject({
  id: whole,
  name: z.string(),
  path: z.custom<Snapshot["path"]>((path) => typeof path === "string"),
  generation: whole,
  timeMs: z.number(),
  expireMs: z.number().optional(),
  exclude: z.array(z.string()).readonly(),
  uncaptured: z.array(z.string()).readonly(),
  hasCapture: z.boolean(),
  leftOut: whole,
  identity: z.string(),
  requestId: z.string(),
  labels: z.record(z.string(), z.string()).readonly().optional(),
  unsteady: whole.optional(),
  unsteadyDirectories: z.array(z.string()).readonly().optional(),
  hasAllNames: z.literal(true).optional(),
  role: Role.optional(),
  erased: z.strictObject({ timeMs: z.number(), digests: z.array(z.string()).readonly() }).optional(),
}) satisfies z.ZodType<Snapshot>;

export const StoredCaptures = z.strictObject({
  path: z.string(),
  exclude: z.array(z.string()).readonly(),
  states: z
    .array(
      z.strictObject({
        uncaptured: z.array(z.string()).readonly(),
        leftOut: whole,
        beginMs: z.number(),
        timeMs: z.number(),
        endMs: z.number(),
        lastMs: z.number(),
        operation: z.custom<OperationId>((id) => typeof id === "string" && isOperationId(id)).optional(),
        counts: z.strictObject({ added: whole, changed: whole, deleted: whole }).optional(),
      }),
    )
    .min(1)
    .readonly(),
}) satisfies z.ZodType<CapturedTree>;
