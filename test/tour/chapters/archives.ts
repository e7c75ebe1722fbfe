import type { Chapter } from "../step-context.js";
import { assertSameTree } from "../tree.js";

export const archives: Chapter = {
  "an archive of tar is imported, and tar unpacks the export": async ({ run, shell, shows, localTree }) => {
    const tree = await localTree("../large");
    await shell("tar czf in.tgz -C .. large");
    await run("import in.tgz vendor");
    await shows("vendor/large", tree);
    await run("export vendor -o out.tar");
    await shell("tar xpf out.tar");
    assertSameTree(await localTree("vendor/large"), tree, "the unpacked export");
  },
};
