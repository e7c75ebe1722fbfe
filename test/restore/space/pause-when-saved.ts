/** Preloaded into the command. After it has printed that a content is saved, it stands still until stdin ends. */
import { readFileSync } from "node:fs";

process.stdout.write = new Proxy(process.stdout.write, {
  apply(write, stdout, given) {
    const result = Reflect.apply(write, stdout, given);
    if (String(given[0]).includes('"saved"')) readFileSync(0);
    return result;
  },
});
