import { mkdir, open, rename, writeFile } from "node:fs/promises";
import path from "node:path";

/**
 * Only those calls of an overwrite that the commit protocol cannot do without: stage, take the baton, write, flush and
 * publish. There is no RPC, lease, journal or verification, so this shows what the file system allows.
 */
export function bareProtocol(root: string): (file: string, bytes: Uint8Array) => Promise<void> {
  const epochs = new Map<string, number>();
  return async (file, bytes) => {
    const own = path.join(root, "own", file);
    const live = path.join(root, "live", file);
    const epoch = epochs.get(file) ?? 0;
    epochs.set(file, epoch + 1);
    if (epoch === 0) {
      for (const directory of [own, path.dirname(live)]) await mkdir(directory, { recursive: true });
      await writeFile(`${own}/baton.0`, "");
    }
    await using staged = await open(`${own}/staged.${epoch}`, "wx");
    await rename(`${own}/baton.${epoch}`, `${own}/baton.${epoch + 1}`);
    await staged.write(bytes);
    await staged.datasync();
    await rename(`${own}/staged.${epoch}`, live);
  };
}
