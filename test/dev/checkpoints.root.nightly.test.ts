/** Runs the program of docs/reference/checkpoints.md over TLS with a token, and with no part of the client but stubs. */
import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync } from "node:fs";
import test from "node:test";
import { ALL_REQUIRED, languages } from "../conformance/languages.js";
import { codeOf, ROOT } from "../install/machine.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "../system/guarded.js";
import { Project } from "./project.js";

const PAGE = "docs/reference/checkpoints.md";
const RULES = `
permit (principal, action in [Safefile::Action::"read", Safefile::Action::"write", Safefile::Action::"restore",
  Safefile::Action::"delete"], resource in Safefile::Path::"jobs");
permit (principal, action == Safefile::Action::"administer", resource);`;

const python = languages().find(({ name }) => name === "python");
const skip = python ? !ALL_REQUIRED && python.missing : "SAFEFILE_TEST_LANGUAGES does not name python";

test("the example with bare stubs prints what its page says", { skip, timeout: 600_000 }, async (t) => {
  const project = await Project.make(t);
  await project.run(`'${python!.build!.join("' '")}'`);
  cpSync(`${ROOT}/clients/python/safefile/v1`, `${project.dir}/safefile/v1`, { recursive: true });
  project.write("safefile/__init__.py", "");
  project.write("checkpoints.py", codeOf(PAGE, "# checkpoints.py"));
  project.write("ci.token", "ci\n");
  const cleanup = Cleanup.of(t);
  const authority = new Authority(cleanup);
  project.write("ca.pem", readFileSync(authority.ca, "utf8"));
  const { cert: tlsCertFile, key: tlsKeyFile } = authority.issueForServer();
  const guarded = await Guarded.prepare(cleanup, RULES, { ci: [] });
  const { address } = await guarded.start({ tlsCertFile, tlsKeyFile });
  const printed = await project.run(`${ROOT}/.tools/python/venv/bin/python checkpoints.py`, {
    SAFEFILE_ADDRESS: address,
    no_proxy: "127.0.0.1",
  });
  assert.equal(printed.trim(), codeOf(PAGE, "erased: False").trim());
  for (const tree of ["a", "b"]) assert.ok(!existsSync(`${guarded.volume}/jobs/${tree}`));
});
