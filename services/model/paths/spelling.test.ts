import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/properties.js";
import { oldSnapshotsMayLack, problemOfPath } from "./path.js";
import { bytesOfRawText, bytesOfSpelling, comparable, rawTextOf, spelled } from "./spelling.js";

const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");

test("I13: stored paths depend on these spellings, so they never change", () => {
  const spellings: readonly (readonly [name: string | Buffer, spelling: string])[] = [
    ["café 100%\\.txt", "café 100%\\.txt"],
    [latin1("caf\xe9.txt"), "caf�E9�.txt"],
    ["Fe\u0301vrier/\u00e9\u0301", "Fe�CC81�vrier/\u00e9\u0301"],
    ["\u304b\u3099\u304f", "\u304b�E38299�\u304f"],
    ["\u1112\u1161\u11ab", "\u1112�E185A1E186AB�"],
    ["a\r\nb\x7f", "a�0D0A�b�7F�"],
    ["é\u200e1", "é�E2808E�1"],
    ["é\u212b", "�C3A9E284AB�"],
    [latin1("\xc3\xa9\xff"), "�C3A9FF�"],
    ["caf�E9�.txt", "caf�EFBFBD�E9�EFBFBD�.txt"],
  ];
  for (const [name, spelling] of spellings) assert.equal(spelled(name), spelling);
});

const PIECES = [..."a.E9 \n\u0301\u0323\u00e9\u212b\u0958\u094d\u200d\ufffd\u1112\u1161\u0338=\u{1f600}"];
const piece = fc.oneof(
  fc.constantFrom(...PIECES).map((text) => Buffer.from(text)),
  fc.integer({ min: 0x80, max: 0xff }).map((byte) => Buffer.of(byte)),
);

test("I13: each name has a valid spelling, which leads back to its bytes", () => {
  const names = fc.array(piece, { minLength: 1, maxLength: 8 }).map((pieces) => Buffer.concat(pieces));
  fc.assert(
    fc.property(names, (name) => {
      fc.pre(![".", ".."].includes(name.toString()));
      assert.equal(problemOfPath(spelled(name)), undefined);
      assert.deepEqual(bytesOfSpelling(spelled(name)), name);
      assert.deepEqual(bytesOfRawText(rawTextOf(name)), name);
    }),
    { numRuns: 3_000 },
  );
});

test("I12, I13: no second spelling is valid, and none stands for a dot, a slash or a NUL", () => {
  const others = ["caf�C3A9�", "caf�e9�", "caf�E9", "�E9��E9�", "��", "�65CC81�", "\u00e9�FF�", "a�E�"];
  const unsafe = ["�2E2E�", "a�2F�b", "�2E�safefile", "a�00�"];
  for (const path of [...others, ...unsafe]) assert.match(problemOfPath(path) ?? "valid", /U\+FFFD/, path);
  for (const path of unsafe) assert.deepEqual(bytesOfSpelling(path), Buffer.from(path));
});

test("the limit of a name counts its bytes on the disk", () => {
  for (const bytes of ["\xe9", "\xe9a"]) {
    const name = (sizeBytes: number) => spelled(latin1(bytes.repeat(256).slice(0, sizeBytes)));
    assert.equal(problemOfPath(`directory/${name(255)}`), undefined);
    assert.match(problemOfPath(name(256)) ?? "valid", /over 255 bytes/);
  }
});

test("only what Safefile or a file system owns is reserved, and old snapshots may lack the other unusual names", () => {
  for (const path of [".safefile", "a/.SAFEFILE/b", "a/.nfs000a", "lost+found/a", ".glusterfs"])
    assert.match(problemOfPath(path) ?? "valid", /reserved/, path);
  const added = [".Trash-1000/a", "a/.snapshots/b", ".snapshot", "a/lost+found", ".nfs-notes", ".safefile-x", "�E9�"];
  for (const path of added) assert.deepEqual([problemOfPath(path), oldSnapshotsMayLack(path)], [undefined, true], path);
  for (const path of ["a.snapshots", ".snapshots2/a", "café", ".git"])
    assert.equal(oldSnapshotsMayLack(path), false, path);
});

test("all normal forms of a path compare as one", () => {
  for (const name of ["A\u030a", "\u212b", "\u00c5"]) assert.equal(comparable(spelled(`a/${name}`)), "a/\u00c5");
  assert.notEqual(comparable("�E9�"), comparable("�E8�"));
});
