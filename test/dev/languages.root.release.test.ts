/** What clients/README.md says about the test helpers and bare stubs of Python and Go. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import test, { type TestContext } from "node:test";
import { startCluster } from "@safefile/client/testing";
import { codeOf, ROOT } from "../install/machine.js";
import { Project } from "./project.js";
import { GO, needs } from "./toolchains.js";

const GO_MODULE = "github.com/safefile/safefile/clients/go";

const inRoot = (file: string): string => path.join(ROOT, file);
const example = (words: string): string => codeOf("clients/README.md", words);

async function withPython(project: Project): Promise<Project> {
  const python = inRoot(".tools/python/venv/bin/python");
  if (!existsSync(inRoot(".tools/python/installed.txt")))
    await project.run(`'${inRoot("clients/python/dev.sh")}' build`);
  project.install("python", python);
  project.install("protoc", python, "-m", "grpc_tools.protoc");
  return project;
}

/** A module with the dependencies of the Go client, and these further lines. */
async function goProject(t: TestContext, lines = ""): Promise<Project> {
  const project = await Project.make(t);
  const read = (name: string) => readFileSync(inRoot(`clients/go/${name}`), "utf8");
  project.write("go.mod", read("go.mod").replace(GO_MODULE, "notes") + lines);
  project.write("go.sum", read("go.sum"));
  project.install("go", "env", `PATH=${process.env.PATH}:/usr/local/go/bin`, "go");
  return project;
}

test("pytest finds the fixtures, which leave nothing even when the test is killed", needs("python"), async (t) => {
  const project = await withPython(await Project.make(t));
  await project.run(`cp -R '${inRoot("clients/python")}' source`);
  await project.run("python -m pip install --no-index --no-deps --no-build-isolation --no-compile -t site ./source");
  const env = { PYTHONPATH: "site", SAFEFILE_NOT_INHERITED: "1" };
  const pytest = "python -m pytest test_notes.py";
  project.write("test_notes.py", example("def test_notes"));
  await project.run(pytest, env);
  assert.deepEqual(project.temporaryVolumes(), []);
  assert.match(await project.run(pytest, { ...env, REDIS_SERVER_BIN: "missing" }, 1), /REDIS_SERVER_BIN is "missing"/);

  project.write("test_notes.py", `import os\n${example("def test_notes")}\n    os.kill(os.getpid(), 9)\n`);
  await project.run(pytest, env, "SIGKILL");
  await project.assertNothingLeft();
});

test("safefiletest leaves nothing, even when the test is killed", needs("go"), async (t) => {
  const project = await goProject(
    t,
    `require ${GO_MODULE} v0.0.0\nreplace ${GO_MODULE} => "${inRoot("clients/go")}"\n`,
  );
  project.write("notes_test.go", example("func TestNotes"));
  project.write(
    "killed_test.go",
    `package notes
    import ("syscall"; "testing")
    func TestKilled(t *testing.T) { TestNotes(t); syscall.Kill(syscall.Getpid(), 9) }`,
  );
  await project.run("go test -vet=off -c", GO);
  const notes = "./notes.test -test.run Notes";
  await project.run(notes, { SAFEFILE_NOT_INHERITED: "1" });
  assert.deepEqual(project.temporaryVolumes(), []);
  assert.match(await project.run(notes, { REDIS_SERVER_BIN: "missing" }, 1), /REDIS_SERVER_BIN is "missing"/);
  await project.run("./notes.test -test.run Killed", {}, "SIGKILL");
  await project.assertNothingLeft();
});

test("bare stubs for Python write a file", needs("python"), async (t) => {
  const project = await withPython(await Project.make(t));
  await project.run(example("--python_out"), { SAFEFILE: ROOT });
  await using cluster = await startCluster({ env: project.env });
  project.write(
    "main.py",
    `import grpc
from safefile.v1.file_ops_service_pb2 import WriteFileRequest
from safefile.v1.file_ops_service_pb2_grpc import FileOpsServiceStub
channel = grpc.insecure_channel("${cluster.addresses[0]}", [("grpc.enable_http_proxy", 0)])
FileOpsServiceStub(channel).WriteFile(WriteFileRequest(path="file", data=b"bare"))`,
  );
  await project.run("python main.py");
  assert.equal(readFileSync(`${cluster.volume}/file`, "utf8"), "bare");
});

test("bare stubs for Go, from buf and from protoc, write a file", needs("go", "python"), async (t) => {
  const project = await withPython(await goProject(t));
  for (const plugin of ["protoc-gen-go", "protoc-gen-go-grpc"]) {
    const file = inRoot(`.tools/go/bin/${plugin}`);
    if (!existsSync(file)) await project.run(`'${inRoot("clients/go/dev.sh")}' generate tmp`);
    project.install(plugin, file);
  }
  project.install("buf", inRoot("node_modules/.bin/buf"));
  await using cluster = await startCluster({ env: project.env });
  project.write(
    "main.go",
    `package main
    import ("context"; "os"; "notes/safefilev1")
    import ("google.golang.org/grpc"; "google.golang.org/grpc/credentials/insecure")
    func main() {
      conn, _ := grpc.NewClient("${cluster.addresses[0]}", grpc.WithTransportCredentials(insecure.NewCredentials()))
      request := &safefilev1.WriteFileRequest{Path: "file", Data: []byte(os.Args[1])}
      _, err := safefilev1.NewFileOpsServiceClient(conn).WriteFile(context.Background(), request)
      if err != nil { panic(err) }
    }`,
  );
  for (const words of ["buf.gen.go.yaml", "go-grpc_out"]) {
    await project.run(example(words), { SAFEFILE: ROOT });
    assert.deepEqual(readdirSync(`${project.dir}/safefilev1`), readdirSync(inRoot("clients/go/safefilev1")));
    await project.run(`go run . ${words}`, GO);
    assert.equal(readFileSync(`${cluster.volume}/file`, "utf8"), words);
    rmSync(`${project.dir}/safefilev1`, { recursive: true });
  }
});
