import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import koffi from "koffi";
import type { FilePath } from "../../services/model/paths/path.js";
import { cancellable } from "../../services/volume/cancellation.js";
import { canOverrideMode } from "../../services/volume/mode-overrides.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { volumeUser } from "../../services/volume/user.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

const open = (dir: string) => PosixVolume.open(dir, "local", (error) => assert.fail(String(error)));

test("each function of the C library that the service loads is in glibc 2.28", () => {
  const lookUp = koffi.load("libdl.so.2").func("void *dlvsym(void *handle, const char *name, const char *version)");
  const versions = ["2.5", "3.2", "3.3", "3.4", ...Array(29).keys()].map((minor) => `GLIBC_2.${minor}`);
  const isOld = (name: string) => versions.some((version) => lookUp(null, name, version));
  const names = fs
    .globSync(`${import.meta.dirname}/../../services/**/*.js`)
    .flatMap((file) => [...fs.readFileSync(file, "utf8").matchAll(/\.func\(\s*"[^("]*?(\w+)\(/g)])
    .map(([, name]) => name!);
  assert(names.length > 30 && !isOld("getdents64"));
  assert.deepEqual(
    names.filter((name) => !isOld(name)),
    [],
  );
});

test("where the file server maps the user, the mapped user's directories are the replica's own", async (t) => {
  const dir = await tempDir(Cleanup.of(t));
  fs.mkdirSync(`${dir}/closed`, 0o555);
  const { uid, gid } = fs.statSync(`${dir}/closed`);
  t.mock.method(process as { geteuid(): number }, "geteuid", () => uid + 1);
  await open(dir);
  assert.deepEqual([volumeUser(), fs.readdirSync(`${dir}/.safefile`)], [{ uid, gid }, []]);
  await using closed = await fs.promises.open(`${dir}/closed`);
  assert(await canOverrideMode(closed.fd));
});

test("a cancellation ends the copy and the digest of a large file, and leaves no part of the copy", async (t) => {
  const dir = await tempDir(Cleanup.of(t));
  const volume = await open(dir);
  const bytes = Buffer.alloc(32 * 2 ** 20 + 5, "seven b");
  fs.writeFileSync(`${dir}/large`, bytes);
  await using live = await volume.locate("large" as FilePath);
  const cancelled = (work: () => Promise<unknown>) =>
    assert.rejects(cancellable(AbortSignal.abort(new Error("gone")), work), /gone/);
  await using file = await volume.openRead(live);
  await cancelled(() => file.inspect(bytes.length));
  // A copy that shares its blocks takes no time.
  const cloning = fs.promises.copyFile(`${dir}/large`, `${dir}/clone`, fs.constants.COPYFILE_FICLONE_FORCE);
  if (await cloning.catch(() => true)) {
    await cancelled(() => volume.copyDurably(live, volume.control("copy")));
    await using staged = await volume.create(volume.control("staged"));
    await cancelled(() => staged.copyFrom(live));
  }
  await volume.copyDurably(live, volume.control("copy"));
  assert(fs.readFileSync(`${dir}/.safefile/copy`).equals(bytes));
});
