/** Installs the clients from a clone as the manual says, and runs the counter and its test by the manual's commands. */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { codeOf, ROOT } from "../install/machine.js";
import { startPrograms } from "./programs.js";
import { GO, needs } from "./toolchains.js";

const example = (words: string): string => codeOf("docs/programs.md", words);
const commandOf = (file: string): string => /run it with `(.*)`/.exec(example(` ${file}:`))![1]!;

const ORDERS_TEST = `package main
import ("errors"; "testing"; "github.com/safefile/safefile/clients/go/safefiletest")
func TestOrders(t *testing.T) {
  client := safefiletest.Start(t, safefiletest.Options{}).Client
  for _, step := range [][2]string{{"1", "created"}, {"1", "created"}, {"2", "name taken"}} {
    if got, err := createOrder(t.Context(), client, "a", []byte("x"), step[0]); got != step[1] { t.Fatal(got, err) }
  }
  ctx := t.Context()
  _, err := count(ctx, client, "visits")
  if err := errors.Join(err, save(ctx, client, "good"), archive(ctx, client), restore(ctx, client, "good")); err != nil { t.Fatal(err) }
  for _, path := range []string{"counts/visits", "archive/visits"} {
    if data, _, err := client.Read(ctx, path); string(data) != "1" { t.Fatal(path, data, err) }
  }
}`;

async function typeInProject(t: TestContext, lines: readonly string[]): Promise<string> {
  const { project, address } = await startPrograms(t);
  project.write("orders_test.go", ORDERS_TEST);
  project.write("typed.sh", lines.join("\n"));
  const PATH = `${project.env.PATH}:/usr/local/go/bin`;
  return project.run("bash -e typed.sh", { ...GO, PATH, SAFEFILE: ROOT, SAFEFILE_ADDRESS: address });
}

test("a reader installs, runs and tests in Python", needs("python"), async (t) => {
  const output = await typeInProject(t, [
    // pip builds in the directory of the sources, so it gets a copy.
    'mkdir -p .clone/clients; cp -R "$SAFEFILE/clients/python" .clone/clients; SAFEFILE=$PWD/.clone',
    example("-m venv"),
    commandOf("counter.py"),
    commandOf("test_counter.py"),
    example("pip install opentelemetry"),
    "OTEL_TRACES_SAMPLER=always_off python traced.py",
  ]);
  assert.match(output, /^1$.* 1 passed/ms);
});

test("a reader installs, runs and tests in Go", needs("go"), async (t) => {
  const lines = [example("go mod init"), commandOf("counter.go"), commandOf("counter_test.go")];
  assert.match(await typeInProject(t, lines), /^1$.*^PASS$/ms);
});

test("a reader installs, runs and tests in TypeScript", needs(), async (t) => {
  const lines = [example("npm init"), commandOf("counter.mts"), commandOf("counter_test.mts")];
  assert.match(await typeInProject(t, lines), /^1$.* pass 1$/ms);
});
