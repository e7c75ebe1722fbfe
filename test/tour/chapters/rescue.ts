import assert from "node:assert/strict";
import { statfs } from "node:fs/promises";
import type { Chapter } from "../step-context.js";

const FILES = 110;
/** Of the free space. The files and their revisions fit, and a third copy does not. */
const SHARE = 0.35;

/** Only for a cell with a small disk. */
export const rescue: Chapter = {
  "photos that fill a third of the disk are encrypted, and the printed commands bring them back": async (context) => {
    const { run, admin, outside, shows, stage, start } = context;
    const { bavail, bsize } = await statfs(stage.root(0));
    const noise = `head -c ${Math.floor((SHARE * bavail * bsize) / FILES)} /dev/urandom`;
    const writing = (content: string) => `for n in $(seq ${FILES}); do (${content}) > $n.jpg; done`;
    const good = await outside("photos", writing(`printf '\\377\\330\\377'; ${noise}`));
    await run("capture photos");
    assert.match((await run("status photos")).stdout, /^WARNING .*--make-room/m);
    await outside("photos", writing(noise));
    await start("capture photos").exits(7);
    const { lines } = await run("incidents --unresolved --json");
    const { incidentId, alarm } = lines.find(({ kind, path }) => kind === "alarm" && path === "photos") as {
      incidentId: string;
      alarm: { command: string };
    };
    const refused = await run(alarm.command.replace(/^safefile /, ""), { code: 1 });
    const cure = `${/`safefile (restore .* --make-room)/.exec(refused.stderr)?.[1]} --yes`;
    assert.match((await run(cure, { code: 1 })).stderr, /administer/);
    assert.match((await admin(cure)).stdout, /^dropped .* of photos\/\d+\.jpg \(.*, looks damaged\)$/m);
    await shows("photos", good);
    assert.match((await admin("audit --path photos --json")).stdout, /dropped to make room/);
    await admin(`close-incident ${incidentId}`);
    await run("rm -r photos");
    await admin("purge -r photos --yes --rewrite-snapshots");
  },
};
