/** Runs the system of examples/ by the commands of examples/README.md. */

import assert from "node:assert/strict";
import test from "node:test";
import { Tab, whyNoBrowser } from "../console/browser.js";
import { endsSoon } from "../demo/program.js";
import { codeOf, ROOT } from "../install/machine.js";
import { Cleanup } from "../support/cleanup.js";
import { Project } from "./project.js";
import { GO, needs } from "./toolchains.js";

const RUN = `${ROOT}/examples/run.sh`;
const options = needs("python", "go");

for (const verb of ["test", "check"])
  test(`the example passes its ${verb}`, options, async (t) => {
    await (await Project.make(t)).run(`${RUN} ${verb}`, GO);
  });

test("the example works as its README says, and leaves nothing behind", options, async (t) => {
  const project = await Project.make(t);
  const system = project.start(RUN, GO);
  const [exports] = await system.waitFor(/export URL=.*\n/, options.timeout);
  const type = (lines: string) => {
    project.write("typed.sh", `cd "${ROOT}"\n${exports}${lines}`);
    return project.run("bash -e typed.sh", { no_proxy: "127.0.0.1" });
  };
  await type(codeOf("examples/README.md", "curl"));
  await system.waitFor(/users: 2/);
  const [, leader] = await system.waitFor(/process (\d+)\): README.md has \d+ words/);

  await t.test("the console's button restores the volume while a worker leads", { skip: whyNoBrowser }, async (t) => {
    const [, url] = await system.waitFor(/Console +(\S+)/);
    const safefile = "node_modules/.bin/safefile";
    await type(`${safefile} snapshot create . good\ncurl -s -u alice:open-sesame -X DELETE $URL/documents/README.md`);
    const tab = await Tab.open(Cleanup.of(t), url!);
    await tab.visit("restores?view=new&snapshot=good");
    await tab.press("Preview");
    await tab.page.getByRole("button", { name: /^Apply \d+ changes/ }).click();
    await tab.sees("Succeeded");
    await type("curl -s -u alice:open-sesame $URL/documents/README.md | cmp - README.md");
    assert.equal(system.output().match(/leading/g)?.length, 1);
  });

  process.kill(Number(leader));
  await system.waitFor(/leading.*leading/s, 15_000);
  await type("echo one two | curl -u alice:open-sesame -T - $URL/documents/short");
  await system.waitFor(/short has 2 words/);
  assert.match(await type("curl -s -u bob:secret $URL/documents"), /"short","sizeBytes":8,"words":2/);

  system.signal("SIGTERM");
  assert.equal(await system.exited, 0, system.output());
  for (const [, pid] of system.output().matchAll(/process (\d+)/g)) assert(await endsSoon(Number(pid)));
  await project.assertNothingLeft();
});
