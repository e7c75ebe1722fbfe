import path from "node:path";
import { type Figures, run } from "../contenders/job.js";
import type { Restic } from "../contenders/restic.js";
import { isDamageWanted, type ShareRow } from "./rows.js";
import type { Share } from "./share.js";

/** Yields restic's cost for those of the wanted rows that it has. The share has its first bytes again afterwards. */
export async function* resticRound(
  restic: Restic,
  share: Share,
  scratch: string,
  wanted: ReadonlySet<ShareRow>,
): AsyncGenerator<[ShareRow, Figures]> {
  const repository = path.join(scratch, "repository");
  await run({ command: ["sync", "-f", scratch] });
  yield ["snapshot", await restic.backup(share.root, repository)];
  const [one = ""] = await restic.snapshotsIn(repository);
  if (isDamageWanted(wanted)) share.damage();
  if (wanted.has("diff")) {
    await restic.backupAgain(share.root, repository);
    const two = (await restic.snapshotsIn(repository)).filter((id) => id !== one);
    yield ["diff", await restic.run(repository, "diff", one, ...two)];
  }
  if (wanted.has("prune")) yield ["prune", await restic.run(repository, "prune")];
  if (wanted.has("cure"))
    yield ["cure", await restic.run(repository, "restore", one, "--delete", "--target", share.root)];
  else if (wanted.has("diff")) share.write();
  if (wanted.has("whole"))
    yield ["whole", await restic.run(repository, "restore", one, "--target", path.join(scratch, "restored"))];
}
