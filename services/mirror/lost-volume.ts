/**
 * Keeps a replica from silently starting a new volume where one was lost. After a disk replacement, a missing mount or
 * `rm -rf`, the directory looks like that of a new volume. The mirror shows that a volume existed: it still has
 * "states", the manifests that the volume has uploaded. `NewVolumeGuard` asks Redis, too.
 */

import type { Config } from "../config/config.js";
import { rebuildCommand } from "../config/rebuild-command.js";
import { passing } from "../config/refused-start.js";
import { assertNewTreeMayBegin } from "../history/pairing.js";
import { shellWord } from "../model/paths/shown-name.js";
import { wasServed } from "../storage/protocol/format.js";
import { hasControl } from "../volume/is-volume.js";
import { CONTROL } from "../volume/root.js";
import { openRoots } from "../volume/store/history-directory.js";
import { unless, type Volume } from "../volume/volume.js";
import { DamagedStore } from "./damaged-store.js";
import { lastArrivalIn } from "./past-bucket.js";
import { MirrorReader } from "./reader.js";
import { openMirrorStore } from "./stores/open-store.js";
import { type MirrorStore, MirrorStoreError, VersionsRefusedError } from "./stores/store.js";

/** The error codes for an unusable volume directory. They are ignored here, because `openRoot` reports them later. */
const UNUSABLE = ["ENOENT", "ENOTDIR", "EACCES"];

const OUTDATED = "outdated";

type Loss = "absent" | "wiped" | "outdated";

export class NewVolumeRefusedError extends Error {}

/**
 * Throws NewVolumeRefusedError if the volume seems to be lost, and NamedFileError for an invalid setting. It changes
 * nothing. Call it before opening the directory, since that initializes a volume there.
 *
 * A new volume is allowed only if its mirror is known to be empty, or has not been created yet. An existing volume is
 * refused only if its `.safefile/` is wiped or outdated while the mirror is known to have data.
 */
export async function assertNotLost(config: Config): Promise<void> {
  await assertNewTreeMayBegin(config);
  const found = config.mirrorUrl === undefined ? undefined : await lossIn(config);
  if (!found) return;
  const store = (await openMirrorStore(config))!;
  const refusal = await refusalOf(store, config, found).finally(() => store.close());
  // Check the directory again: a replica that started concurrently may have just created the volume and uploaded the
  // state that was found.
  if (refusal && (await lossIn(config)))
    throw typeof refusal === "string" ? new NewVolumeRefusedError(refusal) : refusal;
}

/** Marks a store that was replaced by an older copy while a replica was running, so that replicas refuse it. */
export async function markOutdated(volume: Volume): Promise<void> {
  await volume.createWith(
    volume.control(OUTDATED),
    "An older copy has replaced this store while it was served.\n",
    true,
  );
}

async function lossIn(config: Config): Promise<Loss | undefined> {
  const has = await unless(UNUSABLE, hasControl(config.volumeRoot));
  if (!has) return has === false ? "absent" : undefined;
  const volume = await openRoots(config);
  try {
    if (!(await volume.isThere(volume.control("format"))) && !(await wasServed(volume))) return "absent";
    if (await volume.isThere(volume.control(OUTDATED))) return "outdated";
    return (await new DamagedStore(volume).isWiped()) ? "wiped" : undefined;
  } finally {
    await volume.close();
  }
}

async function refusalOf(store: MirrorStore, config: Config, loss: Loss): Promise<string | Error | undefined> {
  const { volumeRoot } = config;
  try {
    // A listing needs no encryption key, and even a damaged state proves that a volume existed.
    const [newest] = await new MirrorReader(store, []).names();
    const deletedMs = newest ? undefined : await lastArrivalIn(store).catch(unlessRefused);
    // Add a second to the suggested time, because the server may round its timestamps down to whole seconds.
    const asOf = deletedMs === undefined ? undefined : new Date(deletedMs + 1_000).toISOString();
    if (!newest && !asOf) return undefined;
    const way = `Stop all replicas, and run ${rebuildCommand(config, asOf)}.`;
    if (loss === "wiped") return `The files in ${volumeRoot}/${CONTROL} are deleted or overwritten. ${way}`;
    if (loss === "outdated")
      return (
        `An older copy has replaced ${volumeRoot}/${CONTROL} while it was served. ${way} ` +
        `To go on with that copy instead, delete ${CONTROL}/${OUTDATED}.`
      );
    const what = newest
      ? `holds one, with a state of ${new Date(newest.timeMs).toISOString()}`
      : "has held one: its states are deleted, and the bucket has their versions";
    return (
      `${volumeRoot} holds no volume, but its mirror ${store.url} ${what}. ` +
      `Nothing was changed. If a mount is missing, mount it. ${rebuildAdvice(config, asOf)} ` +
      "To start a new volume on purpose, set another mirrorUrl."
    );
  } catch (error) {
    if (!(error instanceof MirrorStoreError)) throw error;
    if (loss !== "absent") return undefined;
    // Ignore a failure of this check, and report the original error, which is more informative.
    if (await store.isNotMadeYet?.().catch(() => false)) return undefined;
    const refusal = new NewVolumeRefusedError(
      `${volumeRoot} holds no volume, and only its mirror can tell whether one was lost. ${error.message} ` +
        "Nothing was changed. Correct that, and start again. If you know that the volume is new, you can also start once without mirrorUrl.",
    );
    // The mirror may answer at the next start.
    return passing(refusal);
  }
}

/** Ignores a refusal to list object versions, because replicas are not required to have that permission. */
function unlessRefused(error: unknown): undefined {
  if (!(error instanceof VersionsRefusedError)) throw error;
}

/** Returns the advice, for an error message, on how to rebuild a lost volume. */
export function rebuildAdvice(config: Config, asOf?: string): string {
  const general = `\`safefile-server rebuild ${shellWord(config.volumeRoot)} --from MIRROR_URL --in-place\``;
  return `If the volume or its ${CONTROL} is lost, run ${rebuildCommand(config, asOf) ?? general}.`;
}
