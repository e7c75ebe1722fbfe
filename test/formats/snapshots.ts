/** Snapshots that take more space than the manifest has for them, so that a migration moves them into a table. */

import assert from "node:assert/strict";
import type { SafefileClient } from "@safefile/client";

const NAMES = ["many-1", "many-2", "many-3"];
const GLOBS = Array.from({ length: 10 }, (_, at) => `${at}${"x".repeat(900)}`);
/** Up to format 4, a manifest has so long a file once, and each repeat refers back to it. */
const GITIGNORE = `gitignore://${Array.from({ length: 2_000 }, (_, at) => `ignored-${at}\n`).join("")}`;

export async function fillSnapshots(client: SafefileClient): Promise<void> {
  for (const name of NAMES) {
    await client.write("many/file", Buffer.from(name));
    await client.snapshots.create("many", name, { exclude: [...GLOBS, name, GITIGNORE] });
  }
}

export async function assertSnapshots(client: SafefileClient): Promise<void> {
  for (const snapshot of NAMES) {
    const chunks = await Array.fromAsync(await client.history.download("many/file", { snapshot }));
    assert.equal(Buffer.concat(chunks).toString(), snapshot);
    await assert.rejects(client.history.stat("many/ignored-1999", { snapshot }), /excludes many\/ignored-1999/);
  }
}
