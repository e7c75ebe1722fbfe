import { execFile } from "node:child_process";
import path from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { CommandFailure } from "../conformance/command-failure.js";
import { whyNoOwnNetwork } from "./network.js";

/** Declares a test that runs the short form of `make availability` with these variables. */
export function testTrial(title: string, variables: Readonly<Record<string, string>>): void {
  test(title, { skip: whyNoOwnNetwork(), timeout: 35 * 60_000 }, async ({ signal }) => {
    const command = [path.join(import.meta.dirname, "main.js")];
    const env = { ...process.env, SHORT: "1", REVISIONS: "100", ...variables };
    await promisify(execFile)(process.execPath, command, { env, signal }).catch((output) => {
      throw new CommandFailure(command, output);
    });
  });
}
