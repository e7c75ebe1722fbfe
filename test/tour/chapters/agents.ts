import assert from "node:assert/strict";
import { agentAt, replace } from "../../clients/agent.js";
import type { Chapter } from "../step-context.js";
import { directory, file } from "../tree.js";

export const agents: Chapter = {
  "an agent uses each of its tools, and a person takes its work back": async (context) => {
    const { stage, run, outside, shows, changedByClient } = context;
    const before = await outside("desk", "echo 'port = 80' > web.ini; echo old > old.txt");
    const service = { cleanup: stage.cleanup, address: stage.replicas.at(-1)!.address };
    const flags = ["--agent", "helper", "--token-file", stage.tokenFile("alice"), ...stage.patience];
    const agent = await agentAt(service, flags);
    const { tools } = await agent.host.listTools();
    const unused = new Set(tools.map(({ name }) => name));
    assert.deepEqual(
      tools.flatMap(({ name, annotations }) => (annotations?.destructiveHint === false ? [] : name)).sort(),
      ["delete", "move", "patch", "restore", "transaction", "undo", "write"],
    );
    assert.match(JSON.stringify(tools.find(({ name }) => name === "snapshot")?.inputSchema), /"default":24\b/);
    const call = async (tool: string, input: Record<string, unknown>) => {
      unused.delete(tool);
      const answer = await agent.host.callTool({ name: tool, arguments: input }, { timeout: stage.stepMsMax });
      changedByClient();
      const text = answer.content.map((block) => (block.type === "text" ? block.text : "")).join("\n");
      assert.ok(!answer.isError, `the tool ${tool} failed: ${text}`);
      return text;
    };
    const says = async (tool: string, input: Record<string, unknown>, pattern: RegExp) =>
      assert.match(await call(tool, input), pattern);

    await call("snapshot", { path: "desk", name: "start" });
    await says("snapshots", {}, /agent:helper:start/);
    await says("list", { path: "desk" }, /web\.ini/);
    await says("search", { path: "desk", pattern: "web" }, /web\.ini/);
    await says("glob", { path: "desk", pattern: "*.txt" }, /old\.txt/);
    await says("grep", { path: "desk", pattern: "port" }, /1:port = 80/);
    await call("patch", replace("desk/web.ini", "80", "443"));
    await says("diff", { path: "desk/web.ini", from: 1 }, /\+port = 443/);
    await says("history", { path: "desk/web.ini" }, /token:alice/);
    await call("delete", { path: "desk/old.txt" });
    await call("undo", { path: "desk/old.txt" });
    await says("read", { path: "desk/old.txt" }, /^old$/m);
    await call("restore", { snapshot: "agent:helper:start" });
    await shows("desk", before);

    await call("mkdir", { path: "desk/attic" });
    await call("move", { path: "desk/old.txt", to: "desk/attic/" });
    await call("write", { path: "desk/new.txt", text: "new\n" });
    await call("transaction", { patch: [replace("desk/web.ini", "80", "8080")], delete: [{ path: "desk/new.txt" }] });
    const after = { attic: directory(), "attic/old.txt": file("old\n"), "web.ini": file("port = 8080\n") };
    await shows("desk", { ".": directory(), ...after });
    await agent.host.close();
    assert.deepEqual([...unused], []);
    stage.commandsRun.add("mcp");

    await run("undo desk --label agent=helper", { host: 0 });
    await shows("desk", before);
  },
};
