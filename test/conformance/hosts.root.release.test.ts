import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { endWithParent } from "../support/cleanup.js";
import { redisServer } from "../support/redis.js";
import { ALL_REQUIRED, transportLanguages } from "./languages.js";

/** The first build of the clients downloads and compiles everything that it needs. */
const TEST_MS_MAX = 30 * 60_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
/** Whatever the suite starts, mounts or connects is gone with its first process. */
const ISOLATED = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

function whyNot(): string | false {
  if (spawnSync("unshare", [...ISOLATED, "ip", "link"]).status !== 0) return "needs root, unshare and ip";
  // Without a port it ends at once, in either case.
  const { stderr } = spawnSync(redisServer(), ["--port", "0", "--tls-port", "0"], { encoding: "utf8" });
  return stderr.includes("tls-port") && "this redis-server was built without TLS";
}

test("I13: clients work with two replicas and three Redis servers on hosts of their own, encrypted", {
  skip: whyNot(),
  timeout: TEST_MS_MAX,
}, async ({ signal }) => {
  // Here, because the suite reaches no registry.
  for (const { missing, build, cwd } of transportLanguages()) {
    if (ALL_REQUIRED) assert.equal(missing, undefined);
    if (build && !missing) await promisify(execFile)(build[0]!, build.slice(1), { cwd, maxBuffer: OUTPUT_BYTES_MAX });
  }
  const inherited = Object.entries(process.env).filter(([name]) => !/_proxy$|^NODE_TEST_CONTEXT$/i.test(name));
  const suite = fileURLToPath(new URL("./hosts/suite.js", import.meta.url));
  const child = spawn(
    "unshare",
    [...ISOLATED, process.execPath, "--enable-source-maps", "--test-reporter=spec", suite],
    {
      env: Object.fromEntries(inherited),
      stdio: ["ignore", "pipe", "inherit"],
      signal,
      killSignal: "SIGKILL",
    },
  );
  endWithParent(child);
  child.stdout.pipe(process.stderr);
  assert.deepEqual(await once(child, "close"), [0, null], "the suite has failed; its report is above");
});
