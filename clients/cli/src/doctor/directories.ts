import { type Check, codeOf, fail, ok } from "./check.js";

const RIVALS = 8;
const ROUNDS = 25;

/**
 * Checks two properties: exactly one of several concurrent mkdirs succeeds, and rmdir never finds a directory empty
 * while its only file is being renamed within it. A path's ownership record (baton) is such a file in a directory of
 * its own. Without these properties, a path could get a second baton or lose the one that is in use.
 */
export const directoryExclusive: Check = {
  name: "directory-exclusive",
  async run(scratch) {
    const { disk } = scratch;
    await scratch.subdirectory(this.name);
    let doubled = 0;
    let removed = 0;
    for (let round = 0; round < ROUNDS; round++) {
      const directory = scratch.at(this.name, `race-${round}`);
      const makers = await Promise.all(Array.from({ length: RIVALS }, () => codeOf(disk.mkdir(directory))));
      if (makers.filter((code) => code === "no error").length !== 1) doubled++;
      await disk.writeFile(`${directory}/before`, "");
      const [renamed, refused] = await Promise.all([
        codeOf(disk.rename(`${directory}/before`, `${directory}/after`)),
        codeOf(disk.rmdir(directory)),
      ]);
      if (renamed !== "no error" || !["ENOTEMPTY", "EEXIST"].includes(refused)) removed++;
    }
    const seen = `${ROUNDS} races of ${RIVALS} mkdirs: ${doubled} without exactly one winner; ${ROUNDS} rmdirs beside a rename: ${removed} not refused`;
    return doubled + removed === 0
      ? ok(seen, "A path has one ownership record at most, and keeps it while a change is at work.")
      : fail(seen, "Two writers could both own a path, and one change would be lost (I3): this cannot be a volume.");
  },
};
