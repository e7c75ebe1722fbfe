import assert from "node:assert/strict";
import { Client, type VersionNegotiationMode } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import type { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE } from "../support/cli.js";

interface Service {
  readonly cleanup: Cleanup;
  readonly address: string;
}

/** Starts `safefile mcp` as the host of an agent does. */
export async function agentAt({ cleanup, address }: Service, flags: string[], mode: VersionNegotiationMode = "legacy") {
  const host = cleanup.closing(new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } }));
  await host.connect(new StdioClientTransport({ command: NODE, args: [MAIN, "mcp", "--address", address, ...flags] }));
  const send = async (name: string, input: Record<string, unknown>, shouldFail: boolean) => {
    const { content, isError = false } = await host.callTool({ name, arguments: input });
    const [first = "", text] = content.map((block) => (block.type === "text" ? block.text : ""));
    assert.equal(isError, shouldFail, first);
    return { first, text };
  };
  const call = async (name: string, input: Record<string, unknown>) => {
    const { first, text } = await send(name, input, false);
    return { ...JSON.parse(first), text };
  };
  const refusal = async (name: string, input: Record<string, unknown>) => (await send(name, input, true)).first;
  return { host, call, refusal };
}

export const replace = (path: string, oldText: string, newText: string) => ({ path, edits: [{ oldText, newText }] });
