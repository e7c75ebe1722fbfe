/** The drill of docs/backup-and-upgrade.md, as it stands there. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { startCommand } from "../../demo/program.js";
import { Cleanup } from "../../support/cleanup.js";
import { MAIN } from "../../support/cli.js";
import { startRedis } from "../../support/redis.js";
import { runReplicasAsRoot, startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";

// The drill gives files their owners, as root.
runReplicasAsRoot();

const SERVER = fileURLToPath(new URL("../../../services/server/main.js", import.meta.url));
const PAGE = new URL("../../../../docs/backup-and-upgrade.md", import.meta.url);
const NOBODY = 65534;

test("the manual's drill works as it is written", async (t) => {
  const cleanup = Cleanup.of(t);
  const base = await tempVolume(cleanup);
  const [volume, mirror, bin] = ["volume", "mirror", "bin"].map((name) => path.join(base, name)) as [
    string,
    string,
    string,
  ];
  for (const each of [`${volume}/closed`, mirror, bin]) fs.mkdirSync(each, { recursive: true });
  fs.writeFileSync(`${volume}/closed/precious`, "precious", { mode: 0o400 });
  fs.symlinkSync("nowhere", `${volume}/link`);
  for (const [name, main] of Object.entries({ safefile: MAIN, "safefile-server": SERVER }))
    fs.writeFileSync(`${bin}/${name}`, `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`, { mode: 0o755 });
  const redis = await startRedis({ cleanup });
  const url = pathToFileURL(mirror).href;
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], env: { SAFEFILE_MIRROR_URL: url } });

  const [, script] = /## A drill\n.*?```sh\n(.*?)```/s.exec(fs.readFileSync(PAGE, "utf8"))!;
  const env = { PATH: `${bin}:${process.env.PATH}`, SAFEFILE_ADDRESS: address, VOLUME: volume, MIRROR: url };
  const drill = startCommand(cleanup, ["sh", "-ec", script!], { cwd: base, env: { ...env, DRILL: `${base}/drill` } });
  assert.equal(await drill.exited, 0, drill.output());
  assert.match(
    drill.output(),
    /Wrote 1 file \(8 B\), 1 link and 1 directory .* has nothing to repair\. Nothing is lost\./s,
  );
  assert.equal(fs.existsSync(`${base}/drill`), false);

  if (process.geteuid?.() !== 0) return;
  // Without the right to give files away or to pass over modes, as an ordinary user is.
  fs.chownSync(`${volume}/closed/precious`, NOBODY, NOBODY);
  // The group that it gets instead must not be able to read it.
  fs.chmodSync(`${volume}/closed/precious`, 0o440);
  fs.chmodSync(`${volume}/closed`, 0o500);
  execFileSync("sh", ["-ec", "safefile capture; safefile mirror wait"], { env, stdio: "pipe" });
  const words = [
    "--bounding-set=-chown,-fowner,-dac_override",
    `${bin}/safefile-server`,
    "rebuild",
    "new",
    "--from",
    url,
  ];
  const limited = startCommand(cleanup, ["setpriv", ...words], { cwd: base, env });
  assert.equal(await limited.exited, 0, limited.output());
  assert.match(limited.output(), /\n1 entry got this user as owner/);
  const [directory, file] = ["closed", "closed/precious"].map((name) => fs.statSync(`${base}/new/${name}`));
  assert.deepEqual([directory!.mode & 0o777, file!.mode & 0o777, file!.uid], [0o500, 0o400, 0]);

  // The replicas of the directory's owner could not start on what this root leaves.
  fs.mkdirSync(`${base}/theirs`);
  fs.chownSync(`${base}/theirs`, NOBODY, NOBODY);
  const unable = ["--bounding-set=-chown", `${bin}/safefile-server`, "rebuild", "theirs", "--from", url];
  const kept = startCommand(cleanup, ["setpriv", ...unable], { cwd: base, env });
  assert.equal(await kept.exited, 1, kept.output());
  assert.match(kept.output(), /\.safefile still belongs to root.*do not rebuild again/);
});
