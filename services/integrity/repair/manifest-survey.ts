import { ZodError } from "zod";
import { leastOf } from "../../history/manifest/evidence.js";
import { decodeManifest } from "../../history/manifest/manifest.js";
import { BATON, type Current, HISTORY, MANIFESTS, numberOf } from "../../history/manifest/manifests.js";
import { FOUND } from "../../storage/protocol/found.js";
import { inHistory } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { listed, readAll } from "./files.js";
import { RepairRefusedError } from "./report.js";

const MANIFEST = /(?:^|history\.manifests\.)([0-9]{1,15}\.[0-9A-HJKMNP-TV-Z]{26}\.[0-9]+)(?:\.copy)?$/;

export interface SoundManifest extends Current {
  /** The names of the manifest's readable copies, relative to `.safefile/`. */
  readonly files: string[];
}

/** The manifest files that a repair finds on a damaged volume. */
export interface ManifestSurvey {
  /** All readable manifests, including those in the quarantine directory `found/`, newest first. */
  readonly sound: readonly SoundManifest[];
  /**
   * The manifests that the batons in `history/` point to, newest first. Such a baton is a file whose name identifies
   * the current manifest. An intact volume has exactly one.
   */
  readonly batons: readonly string[];
  /** The last committed manifest; undefined if it is lost or cannot be identified. */
  readonly current: SoundManifest | undefined;
  /**
   * The highest manifest epoch and generation of which the volume has any trace. The epoch is the number at the start
   * of a manifest's name, and grows with each update. The generation numbers the set of packs.
   */
  readonly epoch: number;
  readonly generation: number;
}

const newestFirst = (left: string, right: string): number => numberOf(right) - numberOf(left);

/** Finds and reads all manifests. Throws RepairRefusedError if a newer version of Safefile has written one. */
export async function surveyManifests(volume: Volume): Promise<ManifestSurvey> {
  const byName = new Map<string, SoundManifest>();
  const written: string[] = [];
  for (const directory of [MANIFESTS, inHistory(volume, FOUND)])
    for (const leaf of await listed(volume, directory)) {
      const [, name] = MANIFEST.exec(leaf) ?? [];
      if (!name) continue;
      if (directory === MANIFESTS) written.push(name);
      const manifest = await read(volume, name, `${directory}/${leaf}`);
      const files = [...(byName.get(name)?.files ?? []), `${directory}/${leaf}`];
      if (manifest) byName.set(name, { name, manifest, files });
    }
  const sound = [...byName.values()].sort((left, right) => newestFirst(left.name, right.name));
  const batons = (await listed(volume, HISTORY))
    .flatMap((leaf) => (leaf.startsWith(BATON) ? leaf.slice(BATON.length) : []))
    .sort(newestFirst);
  const least = await leastOf(volume);
  const epoch = Math.max(least.epoch, ...[...written, ...batons, ...byName.keys()].map((name) => numberOf(name) || 0));
  const generation = Math.max(least.generation, ...sound.map(({ manifest }) => manifest.generation));
  const mayCount = ({ name, manifest, files }: SoundManifest): boolean =>
    files.some((file) => file.startsWith(MANIFESTS)) &&
    numberOf(name) >= least.epoch &&
    manifest.generation >= least.generation;
  const named = sound.find(({ name }) => name === batons[0]);
  // If no baton points to a usable manifest, take the manifest with the highest epoch. Its writer may have died before
  // committing it, but it is still a valid successor. If two manifests have that epoch, take neither, since it is
  // unknown which one committed.
  const [newest, rival] = [...new Set([...written, ...batons])].filter((name) => numberOf(name) === epoch);
  const current = [named, rival ? undefined : byName.get(newest ?? "")].find((each) => each && mayCount(each));
  return { sound, batons, current, epoch, generation };
}

async function read(volume: Volume, name: string, file: string) {
  try {
    return decodeManifest(name, (await readAll(volume, file)) ?? Buffer.alloc(0));
  } catch (error) {
    if (!(error instanceof ZodError)) throw error;
    const message = `a newer version of Safefile has written .safefile/${file}; repair the volume with that version`;
    throw new RepairRefusedError(message, { cause: error });
  }
}
