/**
 * Loaded before a test file (`node --import`). A test imports up to a thousand compiled modules, and Node spends a
 * third of that time on looking for links and for the `package.json` of each. Below dist/ the answers are known.
 */
import { registerHooks } from "node:module";
import { isMainThread } from "node:worker_threads";

const DIST = new URL("../../", import.meta.url).href;

// Threads inherit the option, and load few modules.
if (isMainThread)
  registerHooks({
    resolve(specifier, context, next) {
      const isOwn = specifier.startsWith(".") && specifier.endsWith(".js") && context.parentURL?.startsWith(DIST);
      const url = isOwn ? new URL(specifier, context.parentURL).href : "";
      return url.startsWith(DIST) ? { url, format: "module", shortCircuit: true } : next(specifier, context);
    },
  });
