/** A parser process: answers the jobs of its replica one by one, and ends when the replica is gone. */
import { createContext, Script } from "node:vm";
import { LRUCache } from "lru-cache";
import type { Violation } from "../../../errors/index.js";
import { BUILD, EXIT_OTHER_BUILD } from "../../../model/build.js";
import { unknownKind } from "../../../model/unknown-kind.js";
import type { Syntax } from "../rule.js";
import type { ParseJob, ParseResult } from "./job.js";
import { detect } from "./media-type.js";
import { MalformedError } from "./parsed-document.js";
import { SYNTAXES } from "./syntaxes.js";
import { Validator } from "./validator.js";

const SCHEMAS_MAX = 256;
const SHOWN_CHARS_MAX = 300;

const validators = new LRUCache<string, Validator>({ max: SCHEMAS_MAX });
// Checks run inside a `vm` script, because only its timeout can interrupt a regular expression that backtracks without
// end. Unlike a timer in the parent process, it also works after the parent was killed.
const timed = new Script("work()");
const context = createContext();

async function answer(job: ParseJob): Promise<ParseResult> {
  if (job.kind === "compile") return Validator.examine(job.files);
  if (job.kind === "detect") return detect(job.view);
  if (job.kind !== "parse") return unknownKind(job, "kind");
  const { bytes, syntax, schemaKey, files, timeMsMax } = job;
  if (schemaKey && files) validators.set(schemaKey, await Validator.compile(files));
  const validator = schemaKey ? validators.get(schemaKey) : undefined;
  if (schemaKey && !validator) return { needsSchema: true };
  context.work = () => violationOf(new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes), syntax, validator);
  try {
    const found: Violation | undefined = timed.runInContext(context, { timeout: timeMsMax });
    if (!found) return {};
    const { problem, pointer } = found;
    return { violation: { ...found, problem: shown(problem), ...(pointer && { pointer: shown(pointer) }) } };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_SCRIPT_EXECUTION_TIMEOUT") return { exceeds: "parseMsMax" };
    throw error;
  } finally {
    context.work = undefined;
  }
}

function violationOf(text: string, syntax: Syntax, validator: Validator | undefined): Violation | undefined {
  try {
    for (const document of SYNTAXES[syntax](text)) {
      const violation = validator?.violationOf(document);
      if (violation) return violation;
    }
    return undefined;
  } catch (error) {
    if (error instanceof MalformedError)
      return { check: "format", problem: `not valid ${syntax.toUpperCase()}: ${error.message}`, ...error.position };
    const why = error instanceof RangeError ? "it is nested too deeply" : (error as Error).message;
    return { check: "format", problem: `it cannot be checked: ${why}` };
  }
}

/**
 * Truncates `text` and escapes control characters. It may quote untrusted keys, which must not bloat an error or inject
 * terminal escapes.
 */
function shown(text: string): string {
  const half = SHOWN_CHARS_MAX / 2;
  const short = text.length > SHOWN_CHARS_MAX ? `${text.slice(0, half)}...${text.slice(-half)}` : text;
  return short.replace(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu, (each) => `\\u{${each.codePointAt(0)?.toString(16)}}`);
}

// Exit without an answer, because another build could take any answer for an approval.
if (process.env.SAFEFILE_BUILD !== BUILD) process.exit(EXIT_OTHER_BUILD);
process.on("message", async (job: ParseJob) => process.send?.(await answer(job)));
// Ignore these signals. Terminals and systemd send them to child processes, too, but the replica still needs its
// parsers during a graceful shutdown.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
