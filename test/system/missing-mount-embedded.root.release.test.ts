/** A server with its own Redis starts no new volume where a mount is missing. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { startCommand } from "../demo/program.js";
import { whyNoTool } from "../install/image.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

const skip = whyNoTool("mount");
const SERVER = fileURLToPath(new URL("../../services/server/main.js", import.meta.url));

test("an empty mount point is refused and stays empty, until the step that the error names", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const top = await tempDir(cleanup);
  const [disk, volume] = [`${top}/disk`, `${top}/mount point`];
  for (const each of [disk, volume]) mkdirSync(each);
  const place = { cwd: top, env: { ...process.env, XDG_STATE_HOME: `${top}/state` } };
  const server = [process.execPath, SERVER, volume, "--listen", "127.0.0.1:0"];
  const mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind disk "mount point" && exec "$@"', "-", ...server];
  const serve = async (command: string[]): Promise<void> => {
    const program = startCommand(cleanup, command, place);
    await program.waitFor(/Safefile is ready/);
    program.signal("SIGTERM");
    await program.exited;
  };
  await serve(mounted);
  await assert.rejects(serve(server), /mounted at .*mount point, and none is mounted there now.*mkdir -m 700/s);
  assert.deepEqual(readdirSync(volume), []);

  rmSync(`${disk}/.safefile`, { recursive: true });
  await serve(mounted);
  mkdirSync(`${volume}/.safefile`, { mode: 0o700 });
  await serve(server);
});
