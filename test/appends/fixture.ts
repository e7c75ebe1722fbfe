import { readFileSync, statSync } from "node:fs";
import type { TestContext } from "node:test";
import type { Intent } from "../../services/model/operation-request.js";
import type { Handle, WriteOutcome } from "../../services/volume/volume.js";
import { type Core, type CoreOptions, type Tamper, USUAL, World } from "../support/core.js";
import { LOG, toAppend } from "../write/pipeline/queued.js";

/** Long enough for the next revision to be a delta. */
export const START = "an old line\n".repeat(30);

export const inPlace = (line: string): Intent => ({ ...toAppend(line), inPlace: true });
export const append = (core: Core, line: string, requestId = "") => core.changeAll([inPlace(line)], requestId);

/** Changes a path as a replica does after the lease of another one has run out. */
function changeUnleased(core: Core, intent: Intent) {
  const standing = { lost: USUAL.signal, assertHeld: () => undefined };
  return core.submit({ ...USUAL, lockWaitMs: 0, intents: [intent], standing });
}

export const appendUnleased = (core: Core, line: string) => changeUnleased(core, inPlace(line));

/** Makes the write, or only that of its first `sizeBytes`. */
type Write = (sizeBytes?: number) => Promise<WriteOutcome>;

/** Lets a test act in the place of each write into a live file. */
export function hookedWrites() {
  const hook: { write?: ((write: Write) => Promise<WriteOutcome>) | undefined } = {};
  const tamper: Tamper = {
    openWrite: async (real, name) => {
      const file = await real.openWrite(name);
      const writeFrom: Handle["writeFrom"] = (what) => {
        const write: Write = (sizeBytes) => file.writeFrom(sizeBytes ? { ...what, to: what.from + sizeBytes } : what);
        return hook.write?.(write) ?? write();
      };
      return "path" in name ? Object.assign(Object.create(file), { writeFrom }) : file;
    },
  };
  return { hook, tamper };
}

/** A core with a log that holds START. */
export async function withLog(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const { hook, tamper } = hookedWrites();
  const core = await world.core({ tamper, config: { compactBytesPerSecond: 0 }, ...options });
  await core.write(LOG, START);
  const file = `${world.root}/${LOG}`;
  return { world, core, hook, file, text: () => readFileSync(file, "utf8"), inode: () => statSync(file).ino };
}
