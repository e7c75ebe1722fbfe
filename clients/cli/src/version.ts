import { readFileSync } from "node:fs";
import { AdminService, SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import type { Invocation } from "./invocation.js";
import { shownName } from "./names.js";

const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");

/** The version of this package. */
export const VERSION = (JSON.parse(manifest) as { version: string }).version;

/** `version`. Prints the command's own version even when no replica answers. */
export async function version(invocation: Invocation, flags: { readonly client?: boolean }): Promise<void> {
  const lines = [`client ${VERSION}`];
  let server: string | undefined;
  try {
    if (flags.client) return;
    server = await invocation.withClient(serverVersion);
    lines.push(`server ${shownName(server ?? "too old to tell its version")} at ${invocation.address}`);
  } finally {
    await invocation.output.result({ client: VERSION, server: server ?? null }, ...lines);
  }
}

/** The version of the replica. Undefined for the first release, which cannot report it. */
export async function serverVersion({ client, signal }: CommandContext): Promise<string | undefined> {
  try {
    return (await client.call(AdminService.method.getVersion, {}, { signal })).version;
  } catch (error) {
    if (error instanceof SafefileError && error.status === "UNIMPLEMENTED") return undefined;
    throw error;
  }
}
