/** A sample of the matrix. SAFEFILE_TEST_DAMAGES is a regular expression for other cases to run; "." runs all. */
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { casesOf, runCase, titleOf } from "./matrix.js";
import { Template } from "./template.js";

test("I21: after any damage and one repair, the volume serves and has all that was sound", {
  timeout: 3_600_000,
}, async (t) => {
  const template = await Template.make(Cleanup.of(t));
  for (const each of casesOf(template, process.env.SAFEFILE_TEST_DAMAGES)) {
    const skip = each.name.startsWith("rsync") && spawnSync("rsync", ["--version"]).status !== 0 && "this needs rsync";
    await t.test(titleOf(each), { skip }, async (one) => {
      if (!(await runCase(template, each))) one.diagnostic("this damage does not change such a file");
    });
  }
});
