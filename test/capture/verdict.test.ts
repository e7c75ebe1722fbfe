import assert from "node:assert/strict";
import { test } from "node:test";
import { damageOf, verdictOf } from "../../services/capture/verdicts/verdict.js";
import { noise } from "../history/packs/fixture.js";

const TEXT = Buffer.from("a report on the state of things\n".repeat(120));
const [PDF, JPEG, ZSTD, BOM] = ["255044462d", "ffd8ffe0", "28b52ffd", "fffe"];
const file = (path: string, header: string, body: Buffer = noise(path, 4_000)) => ({
  path,
  bytes: Buffer.concat([Buffer.from(header, "hex"), body]),
});

test("a kept header cancels only the evidence of a lost type", () => {
  for (const [before, after, expected] of [
    [file("a.pdf", PDF, TEXT), file("a.pdf", PDF), "ruined INCOMPRESSIBLE"],
    [file("a.pdf", PDF, TEXT), file("a.enc", PDF), "ruined INCOMPRESSIBLE NEW_SUFFIX"],
    [file("a.pdf", PDF, TEXT), file("a.pdf", PDF, Buffer.alloc(4_000)), "replaced"],
    [file("a.txt", BOM, TEXT), file("a.enc", BOM), "ruined INCOMPRESSIBLE NEW_SUFFIX"],
    [file("a.jpg", JPEG), file("a.jpg.locked", JPEG), "ruined NEW_SUFFIX"],
    [file("a.jpg", JPEG), file("a.jpg", JPEG, noise("edit", 4_000)), "edited"],
    [file("a.log", "", TEXT), file("a.log.zst", ZSTD), "deleted"],
  ] as const) {
    const { kind, evidence } = damageOf(before, after);
    assert.equal([kind, ...evidence].join(" "), expected, `${before.path} to ${after.path}`);
  }
});

test("a file that was perhaps saved with compression may be somebody's work", () => {
  assert.equal(verdictOf(file("a.pdf", PDF), [file("a.pdf", PDF, TEXT)]), "unknown");
});
