import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { z } from "zod";
import { faultSchema } from "./fault.js";

/** The expected values of an answer; match.ts describes them. */
const expected = z.record(z.string(), z.unknown());

const callSchema = z.strictObject({
  /** A verb of PROTOCOL.md. */
  do: z.string(),
  with: z.record(z.string(), z.unknown()).default({}),
  client: z.string().default("main"),
  /** The name under which later steps find the value: `$name.field`. */
  as: z.string().optional(),
  /** Begins the call and goes on; `join` waits for it. Needs `as`. */
  later: z.boolean().default(false),
  /** Makes so many such calls at once, each with a `handle` of its own. The answer is the first error, or else any. */
  times: z.number().default(1),
  expect: expected.default({}),
  /** Repeats the call until the answer is as expected, for results that come at an unknown time. */
  eventually: z.boolean().default(false),
  /** The call must fail with this error. */
  error: expected.optional(),
});
export type CallStep = z.infer<typeof callSchema>;

const stepSchema = z.union([
  callSchema,
  /** Waits for a call that `later` began. */
  z.strictObject({ join: z.string(), expect: expected.default({}), error: expected.optional() }),
  /** Makes the proxy before replica `at` misbehave from now on. */
  z.strictObject({ fault: faultSchema, at: z.enum(["a", "b"]).default("a") }),
  z.strictObject({ behave: z.enum(["a", "b"]) }),
  /** Checks the calls that both proxies saw, in order of time. */
  z.strictObject({
    wire: z.strictObject({
      on: z.string(),
      /** Only the calls at this replica. */
      at: z.enum(["a", "b"]).optional(),
      /** How many calls there were. */
      calls: z.number().optional(),
      callsAtLeast: z.number().optional(),
      /** How many different request ids these calls had. */
      requestIds: z.number().optional(),
      /** The shortest pause between the answer to one call and the next call. */
      pauseMsAtLeast: z.number().optional(),
      /** The first chunk of the last upload or download lies at or behind this offset. */
      goesOnFrom: z.number().optional(),
      /** The bytes of all messages of these calls together. */
      bytesAtMost: z.number().optional(),
      messagesAtLeast: z.number().optional(),
      /** The trace to which all calls belong; "" means none. */
      traceId: z.string().optional(),
    }),
  }),
  /** Breaks all connections of this replica. */
  z.strictObject({ break: z.enum(["a", "b"]) }),
  /** Lets no byte pass to or from this replica. Its connections stay open, and it accepts new ones. */
  z.strictObject({ freeze: z.enum(["a", "b"]) }),
  /** Lets no byte pass on the present connections. New ones work, as when a balancer has dropped a dead replica. */
  z.strictObject({ stall: z.enum(["a", "b"]) }),
  /** Lets bytes pass again after `freeze`. */
  z.strictObject({ thaw: z.enum(["a", "b"]) }),
  /** Checks how many connections both proxies have accepted. */
  z.strictObject({ connectionsAtLeast: z.number() }),
  /** Waits until no call of this RPC is open at the proxies. */
  z.strictObject({ ended: z.string() }),
  /** Makes this replica unreachable. */
  z.strictObject({ leave: z.enum(["a", "b"]) }),
  /** Waits until the proxies have seen this many calls of this RPC. */
  z.strictObject({ until: z.strictObject({ on: z.string(), calls: z.number() }) }),
  /** Changes a file directly on the volume, as another program would. */
  z.strictObject({ outside: z.strictObject({ path: z.string(), text: z.string() }) }),
  /** Checks a file directly on the volume. */
  z.strictObject({ file: z.strictObject({ path: z.string(), text: z.string().nullable() }) }),
]);
export type Step = z.infer<typeof stepSchema>;

const caseSchema = z.strictObject({
  name: z.string().regex(/^[a-z0-9-]+$/),
  /** One sentence for the table: what the case shows. */
  shows: z.string(),
  /** The addresses that the client knows, in this order. "nobody" is an address without a server. */
  addresses: z.array(z.enum(["a", "b", "nobody"])).default(["a"]),
  /** How many calls the proxies allow on one connection. Default: any number. */
  streamsMax: z.number().optional(),
  /** The settings of the client, besides its addresses. */
  settings: z.record(z.string(), z.unknown()).default({}),
  steps: z.array(stepSchema).min(1),
  /** Faults under which the case must fail, each by itself. */
  plants: z.array(z.union([faultSchema, z.strictObject({ golden: z.string() })])).min(1),
});
export type Case = z.infer<typeof caseSchema>;

/** The cases are in the source tree, because they are not compiled. */
export const TABLES = fileURLToPath(new URL("../../../test/conformance/cases", import.meta.url));
export const GOLDEN = fileURLToPath(new URL("../../../test/conformance/golden", import.meta.url));

/** Reads all cases, in the order of the file names. Two cases with one name are an error. */
export function readCases(): readonly Case[] {
  const files = readdirSync(TABLES).sort();
  const cases = files.flatMap((file) =>
    z.array(caseSchema).parse(parse(readFileSync(path.join(TABLES, file), "utf8"))),
  );
  const names = new Set(cases.map(({ name }) => name));
  if (names.size !== cases.length) throw new Error("two cases have one name");
  return cases;
}
