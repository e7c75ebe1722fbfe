/** Gives incarnations their files again. Without one, nothing ends an incarnation, and its journal is never removed. */
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { MEMBER_DIRECTORIES } from "../../storage/journal/members.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { listed } from "./files.js";
import { counted, type Report } from "./report.js";

/** Names an incarnation that has left anything to resolve. */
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
    const directory = (await listed(volume, ".")).includes("incarnations") ? "incarnations" : "members";
    // An empty file says nothing about its process, as one that a power cut has torn.
    for (const id of unknown)
      await succeeded(volume.createWith(volume.control(`${directory}/${id}`), "\n", true), ["EEXIST"]);
    await volume.syncDirectory(volume.control(directory));
  });
}
