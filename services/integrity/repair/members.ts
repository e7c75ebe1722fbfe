/**
 * Recreates missing membership files. Without one, a dead incarnation (a run of a replica) is never cleaned up, and its
 * journal is never removed.
 */
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { MEMBER_DIRECTORIES, memberName } from "../../storage/journal/members.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { listed } from "./files.js";
import { counted, type Report } from "./report.js";

/** The directories in which an incarnation leaves unfinished work, under names that begin with its id. */
const TRACES = ["journal", "staging", "committed"];

export async function repairMembers(volume: Volume, report: Report): Promise<void> {
  const known = new Set<string>();
  for (const directory of ["closed", ...MEMBER_DIRECTORIES])
    for (const name of await listed(volume, directory)) known.add(name);
  const unknown = new Set<IncarnationId>();
  for (const directory of TRACES)
    for (const [id = ""] of (await listed(volume, directory)).map((name) => name.split(".")))
      if (isIncarnationId(id) && !known.has(id)) unknown.add(id);
  if (unknown.size === 0) return;
  const text = `register ${counted(unknown.size, "replica")} whose file is missing, so that the next replica ends it`;
  await report.step(`${text}: ${[...unknown].join(", ")}`, async () => {
    // The process details are unknown, so write a blank file. Replicas accept that, as a power cut can leave one too.
    for (const id of unknown)
      await succeeded(volume.createWith(volume.control(memberName(id)), "\n", true), ["EEXIST"]);
    await volume.syncDirectory(volume.control("incarnations"));
  });
}
