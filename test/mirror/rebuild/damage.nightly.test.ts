/** A rebuild loses only what is really damaged. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { BlockKind } from "../../../services/history/packs/block.js";
import { flip } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { FakeS3 } from "../fake-s3.js";
import { findingsOf, mirrored, Origin } from "./origin.js";
import { liveTreeOf } from "./trees.js";

const cleanup = Cleanup.of({ after });

let origin: Origin;
let whole: Record<string, string>;

before(async () => {
  origin = await Origin.make(cleanup, { isEncrypted: true });
  await using served = await origin.serve();
  const { client } = served;
  await mirrored(client);
  for (let file = 0; file < 20; file++) fs.writeFileSync(`${origin.root}/old-${file}`, randomBytes(3_000));
  await client.captures.run("");
  await client.changeTree([{ action: "write", path: "bulk", data: Buffer.from("of a large transaction") }]);
  await client.write("new", Buffer.from("1"));
  await mirrored(client);
  whole = await liveTreeOf(origin.root);
});

/** A copy of the mirror. `pack` has the captured files. */
function copyOfMirror() {
  const copy = origin.newName();
  fs.cpSync(origin.mirror, copy, { recursive: true });
  const [pack] = fs
    .globSync(`${copy}/packs/*[0-9]`)
    .sort((left, right) => fs.statSync(right).size - fs.statSync(left).size);
  return { from: pathToFileURL(copy).href, pack: pack!, tables: fs.globSync(`${copy}/packs/*.heads`) };
}

/** A byte within the first block of that kind. */
function within(pack: string, kind: BlockKind): number {
  const bytes = fs.readFileSync(pack);
  let at = 64;
  while (bytes[at + 12] !== kind) at += 16 + bytes.readUInt32LE(at + 4);
  return at + 20;
}

test("damage to a header, trailer, directory or block of revisions loses nothing, and says so", async () => {
  const { pack: sound } = copyOfMirror();
  const blocks = [BlockKind.directory, BlockKind.revisions].map((kind) => [within(sound, kind)]);
  // Bytes 16 to 31 are the id of the old volume.
  for (const offsets of [[20, 25, 61], [-30], ...blocks]) {
    const { from, pack } = copyOfMirror();
    for (const offset of offsets) flip(pack, offset);
    const { root, losses, lines } = await origin.rebuild({ from });
    assert.deepEqual([losses, await liveTreeOf(root)], [[], whole], `${offsets}`);
    assert.match(lines.join("\n"), /is damaged in the mirror, but all its revisions read/);
  }
  const { from, pack } = copyOfMirror();
  flip(pack, within(pack, BlockKind.contents));
  assert.match((await origin.rebuild({ from })).losses[0] ?? "", /^lost: revisions: /);
});

test("the header of a large transaction's pack is made again, although its name does not tell the writer", async () => {
  const { from, tables } = copyOfMirror();
  const [pack] = fs.globSync(`${path.dirname(tables[0]!)}/*.*.*.*.*`);
  fs.writeFileSync(pack!, fs.readFileSync(pack!).fill(0, 0, 64));
  const { root, losses } = await origin.rebuild({ from });
  assert.deepEqual([losses, await liveTreeOf(root)], [[], whole]);
});

test("without its head tables a state is rebuilt from its packs, and a verification leaves it sound", async () => {
  for (const harm of [fs.rmSync, (file: string) => flip(file, 100)]) {
    const { from, tables, pack } = copyOfMirror();
    for (const table of tables) harm(table);
    flip(pack, 20);
    const { root, losses } = await origin.rebuild({ from });
    assert.deepEqual([await liveTreeOf(root), losses], [whole, []]);
    await using served = await origin.serve(root);
    for await (const _event of served.client.verifyStore());
    assert.deepEqual(await findingsOf(served.client), []);
  }
});

test("a missing pack does not send a rebuild back to a state that has less, also with the tables gone", async () => {
  const { from, pack, tables } = copyOfMirror();
  for (const file of [pack, ...tables]) fs.rmSync(file);
  const directory = origin.newName();
  await assert.rejects(
    origin.rebuild({ from }, { directory }),
    /--allow-incomplete takes it .* has 0 revisions; --as-of/,
  );
  const refusal = await origin.rebuild({ from }).then(String, String);
  const early = await origin.rebuild({ from, asOf: /--as-of (\S+)/.exec(refusal)?.[1] });
  assert.deepEqual([early.files, early.losses], [0, []]);
  const { root, losses } = await origin.rebuild({ from, allowIncomplete: true }, { directory });
  assert.deepEqual(await liveTreeOf(root), { bulk: whole.bulk, new: whole.new });
  assert.match(losses.join("\n"), /^lost: the list of some live files/m);
  await using served = await origin.serve(root);
  await served.client.write("new", Buffer.from("2"));
});

test("an archived object is named, and the rebuild goes on when it is back", async () => {
  const s3 = await FakeS3.start(cleanup);
  for (const file of fs.globSync(`${origin.mirror}/{manifests,packs}/*`))
    s3.objects.set(path.relative(origin.mirror, file), { bytes: fs.readFileSync(file), archive: "GLACIER" });
  const directory = origin.newName();
  const request = { from: s3.url, asOf: "0s" };
  for (const part of ["manifests/", "packs/"]) {
    await assert.rejects(origin.rebuild(request, { directory }), new RegExp(`${part}\\S+ is archived`));
    for (const [key, object] of s3.objects) if (key.startsWith(part) && !key.endsWith(".heads")) delete object.archive;
  }
  const { root, losses, lines } = await origin.rebuild(request, { directory });
  assert.deepEqual([await liveTreeOf(root), losses], [whole, []]);
  assert.match(lines[0] ?? "", /^Reading only current objects.* 501/);
});
