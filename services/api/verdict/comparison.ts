import { z } from "zod";
import { Protection } from "#gen/capture_service_pb.js";

const count = z.number().int().nonnegative();
const timeMs = count.max(Date.UTC(9999, 0));

/**
 * What a walk of a tree has found. A walk is costly, so a dashboard keeps this as a token, and has it judged again with
 * the present state of the service. No replica stores it. A caller that forges one misleads only itself.
 */
const Comparison = z.object({
  tree: z.string(),
  startMs: timeMs,
  endMs: timeMs,
  protection: z.enum(Protection),
  counts: z.object({ examined: count, new: count, changed: count, deleted: count, failed: count }),
  hasExcludes: z.boolean(),
  outlook: z.object({ directoriesUnrestorable: count, warnings: z.array(z.string()).max(10).readonly() }),
});
export type Comparison = z.infer<typeof Comparison>;

export const toComparisonToken = (comparison: Comparison): string =>
  Buffer.from(JSON.stringify(comparison)).toString("base64url");

/** Undefined for any other text, such as the token of another release. Its tree is then compared again. */
export function fromComparisonToken(token: string): Comparison | undefined {
  try {
    return Comparison.safeParse(JSON.parse(Buffer.from(token, "base64url").toString())).data;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
