/** A deleted entry whose record is lost may have been private, so what follows it at its path is closed. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { rmSync, statSync } from "node:fs";
import { test } from "node:test";
import { stored } from "../../integrity/verify/store.js";
import { toMake, toWrite, USUAL } from "../../support/core.js";
import { fixtures, loseIndex } from "./fixture.js";

const fixture = fixtures();
const PATHS = ["file", "directory", "parent"];

for (const way of ["an ordinary change", "a large transaction"])
  test(`I18: ${way} opens no deleted path whose pack is lost`, async (t) => {
    const { root, writer, start } = await fixture(t);
    for (const path of PATHS) {
      await writer.changeAll([{ ...toWrite(path, "secret"), mode: 0o600 }]);
      await writer.remove(path);
    }
    await writer.batons.kept.passAllOn();
    await writer.announced();
    await writer.history.compact();
    for (const pack of stored(root, "history/packs/*[0-9]")) rmSync(pack);
    await loseIndex(writer);
    const core = await start();
    const intents = [toMake("directory"), ...["file", "new", "parent/file"].map((path) => toWrite(path, ""))];
    const source = { from: "sent", offset: 0, sizeBytes: 0, sha256: hash("sha256", "", "buffer") } as const;
    const large = { intents: intents.map((each) => ({ ...each, source: each.source && source })), async *read() {} };
    const receipts = [];
    if (way === "a large transaction") receipts.push((await core.submit({ ...USUAL, intents: [], large })).receipt);
    else for (const intent of intents) receipts.push(await core.changeAll([intent]));
    const modes = [...PATHS, "new"].map((path) => (statSync(`${root}/${path}`).mode & 0o777).toString(8));
    assert.equal(modes.join(" "), "600 700 700 644");
    const warnings = receipts.flatMap((each) => each.warnings?.sentences ?? []);
    assert.deepEqual(warnings.map((each) => /^(\S+) is closed/.exec(each)?.[1]).sort(), PATHS.toSorted());
  });
