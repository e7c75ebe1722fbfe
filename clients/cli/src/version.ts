import { readFileSync } from "node:fs";
import { AdminService } from "@safefile/client";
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
    lines.push(`server ${shownName(server)} at ${invocation.address}`);
  } finally {
    await invocation.output.result({ client: VERSION, server: server ?? null }, ...lines);
  }
}

async function serverVersion({ client, signal }: CommandContext): Promise<string> {
  return (await client.call(AdminService.method.getVersion, {}, { signal })).version;
}
