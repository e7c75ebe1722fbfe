/** A replica whose classifier answers at random. The answers depend only on the question, so a story can be repeated. */
import assert from "node:assert/strict";
import { registerHooks } from "node:module";

const REAL = "export function verdictOf(";
const RANDOM = `
export function verdictOf({ path, bytes }, originals) {
  const digest = process.getBuiltinModule("node:crypto").createHash("sha256");
  return VERDICTS[digest.update(path + originals.length).update(bytes).digest()[0] % VERDICTS.length];
}
function unused(`;

let isReplaced = false;
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith("/verdicts/verdict.js")) return loaded;
    isReplaced = String(loaded.source).includes(REAL);
    return { ...loaded, source: String(loaded.source).replace(REAL, RANDOM) };
  },
});
await import("../../../services/capture/verdicts/verdict.js");
assert(isReplaced, "the classifier was not found");
await import("../../../services/main.js");
