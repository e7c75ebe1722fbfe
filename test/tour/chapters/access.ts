import assert from "node:assert/strict";
import { isReason } from "@safefile/client";
import type { Json } from "../run.js";
import { CALLERS, type Caller } from "../stage.js";
import type { Chapter, StepContext } from "../step-context.js";
import { file } from "../tree.js";

/** Gives each caller a token, before the replicas start. */
export async function tokens({ run, stage }: StepContext): Promise<void> {
  for (const [name, group] of Object.entries(CALLERS)) {
    const output = stage.tokenFile(name as Caller);
    await run(["token", "create", name, "--group", group, "--identity-file", stage.identityFile, "-o", output]);
  }
}

export const checks: Chapter = {
  "an administrator checks the volume and the policies": async ({ run, start, stage }) => {
    const doctor = start(["doctor", stage.shares[0]!, "--json"]);
    await doctor.ended;
    assert.deepEqual(
      doctor.json.checks.filter(({ result }: Json) => result === "fail"),
      [],
    );
    await doctor.exits(0);
    stage.commandsRun.add("doctor");
    const { stdout } = await run(["policy", "check", stage.policyFile, "--group", "guests"]);
    assert.match(stdout, /public and below +read by guests/);
    const { json } = await run("version --json");
    assert.equal(json.server, json.client);
    assert.match((await run("completion bash")).stdout, /^complete .* safefile$/m);
  },
};

export const access: Chapter = {
  "a guest reads what the policies permit, and the audit trail has the refusal": async ({ run, admin, shows }) => {
    await run("put - public/notice.txt", { stdin: "open\n" });
    assert.equal((await run("cat public/notice.txt", { as: "guest" })).stdout, "open\n");
    const refused = await run("rm public/notice.txt --json", { as: "guest", code: 1 });
    assert.equal(JSON.parse(refused.stderr).error.reason, "PERMISSION_DENIED");
    await shows("public/notice.txt", file("open\n"));
    // The entries of another replica may come 100 ms late.
    const { lines } = await admin("audit --path public --json", { host: 0 });
    assert.deepEqual(
      lines.map(({ identity, method }) => `${identity} ${method}`),
      ["token:guest FileOpsService/DeleteFile", "token:alice FileOpsService/UploadFile"],
    );
  },

  "the audit trail has the link that a sync was refused, and no dry run": async ({ run, admin, shell }) => {
    await shell("mkdir outward; echo 1 > outward/about.html");
    await run("sync outward outward --dry-run", { host: 0 });
    await shell("ln -s /etc outward/to-etc");
    await run("sync outward outward", { host: 0, code: 1 });
    const { lines } = await admin("audit --path outward --json", { host: 0 });
    assert.deepEqual(
      lines.map(({ reason, paths }) => [reason, paths.includes("outward/to-etc")]),
      [["PERMISSION_DENIED", true]],
    );
  },

  "an administrator revokes a token": async ({ run, stage }) => {
    await run(["token", "revoke", "guest", "--identity-file", stage.identityFile]);
    const { lines } = await run(["token", "list", "--identity-file", stage.identityFile, "--json"]);
    assert.deepEqual(lines.map(({ name }) => name).sort(), ["admin", "alice"]);
  },
};

/** Comes late in the tour, since a replica may take ten seconds to notice. */
export const revocation: Chapter = {
  "every replica refuses the revoked token": async ({ stage, client, until }) => {
    for (let host = 0; host < stage.hostCount; host++) {
      const guest = await client("guest", host);
      const answer = () => guest.stat("public/notice.txt").catch((error: unknown) => error);
      await until("the token is refused", async () => isReason(await answer(), "UNAUTHENTICATED"));
    }
  },
};
