import { type Command, InvalidArgumentError, Option } from "commander";
import type { Invocation } from "../invocation.js";
import type { McpFlags } from "../mcp/server.js";

/**
 * The maximum length of an agent's name. The name is stored as a label of each change, and this is the service's length
 * limit for a label's value.
 */
const NAME_LENGTH_MAX = 256;

/** Adds the command for agents. */
export function addAgents(program: Command, { connected }: Invocation): void {
  const agent = new Option("--agent <name>", "the name of the agent; each change gets the label agent=NAME");
  program
    .command("mcp")
    .description("serve the volume to an agent by the Model Context Protocol, on stdin and stdout")
    .addOption(agent.env("SAFEFILE_AGENT").argParser(agentName).makeOptionMandatory())
    .option("--read-only", "offer no tool that changes a file")
    .action(
      connected(async (context, flags: McpFlags) => {
        // Import the server lazily, so that other commands do not spend time loading the MCP SDK.
        const { serve } = await import("../mcp/server.js");
        await serve(context, flags);
      }),
    );
}

function agentName(text: string): string {
  if (text.trim() !== "" && text.length <= NAME_LENGTH_MAX) return text;
  throw new InvalidArgumentError(`Give a name of 1 to ${NAME_LENGTH_MAX} characters.`);
}
