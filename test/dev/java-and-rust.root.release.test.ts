/** The test helpers of Java and Rust. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import test from "node:test";
import { codeOf, ROOT } from "../install/machine.js";
import { Project } from "./project.js";
import { needs } from "./toolchains.js";

/** Builds a client, in turn with other tests, and returns the folder with the results. */
async function build(project: Project, name: string): Promise<string> {
  const folder = path.join(ROOT, "clients", name);
  await project.run(`flock --close '${folder}/dev.sh' bash '${folder}/dev.sh' build`);
  return `${folder}/target`;
}

async function checkHelper(project: Project, command: string): Promise<void> {
  await project.run(command, { SAFEFILE_NOT_INHERITED: "1" });
  assert.deepEqual(project.temporaryVolumes(), []);
  assert.match(await project.run(command, { REDIS_SERVER_BIN: "missing" }, 1), /REDIS_SERVER_BIN is "missing"/);
  await project.assertNothingLeft();
}

test("Java's TestCluster leaves nothing, and says why it cannot start", needs("java"), async (t) => {
  const project = await Project.make(t);
  const target = await build(project, "java");
  project.write(
    "Main.java",
    `import dev.safefile.client.testing.TestCluster; import java.nio.file.Files; import java.util.Map;
    class Main { public static void main(String[] args) throws Exception {
      ${codeOf("clients/java/README.md", "TestCluster.start")}
    } }`,
  );
  const classes = `${target}/classes:${readFileSync(`${target}/classpath`, "utf8").trim()}`;
  await checkHelper(project, `java -ea -XX:TieredStopAtLevel=1 -cp '${classes}' Main.java`);
});

test("Rust's Cluster leaves nothing, and says why it cannot start", needs("rust"), async (t) => {
  const project = await Project.make(t);
  await checkHelper(project, `'${await build(project, "rust")}/debug/examples/cluster'`);
});
