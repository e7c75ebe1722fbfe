import assert from "node:assert/strict";
import { test } from "node:test";
import { problemsOf, shrunk } from "../../scripts/handlers/baseline.js";
import { blindHandlersIn } from "../../scripts/handlers/blind-handlers.js";
import { asHint } from "../../services/model/async/hint.js";

const BLIND = [
  "const found = await stat().catch(() => undefined);",
  "for (const name of await list().catch((_error) => [])) use(name);",
  "return stat().then(() => true, () => false);",
  "return stat()?.catch(function () {}).finally(end);",
  "stat().catch(() => 0).then(use);",
  "const none = () => []; return list().catch(none);",
  "try { work(); } catch { return false; }",
  "try { return stat(); } catch (error) {}",
  "let found; try { found = stat(); } catch {}",
  "try { work(); } catch { if (isLate) return 0; throw new Error(); }",
];
const ALLOWED = [
  "await close().catch(() => undefined);",
  "void close().catch(() => undefined).finally(end);",
  "return stat().catch((error) => ignoreMissing(error));",
  "return stat().catch(({ code }) => code);",
  "return stat().catch(ignoreMissing);",
  "return await asHint(stat());",
  "try { close(); } catch {}",
  "try { return parse(); } catch { throw new Error('no JSON'); }",
  "try { return stat(); } catch (error) { return ignoreMissing(error); }",
  "return 'stat().catch(() => 0)'; // stat().catch(() => 0)",
];

test("a handler is blind if it ignores its error and yields a value", () => {
  const sources = [...BLIND, ...ALLOWED].map((code, at) => [`${at}.ts`, `async function ü() {\n${code}\n}`] as const);
  assert.deepEqual(blindHandlersIn(new Map(sources)), new Map(BLIND.map((_, at) => [`${at}.ts`, [2]])));
});

test("the baseline allows its handlers on any line, and only shrinks", () => {
  const found = new Map(Object.entries({ same: [70], more: [3, 9], fewer: [1], added: [5] }));
  const baseline = { same: 1, more: 1, fewer: 2, gone: 1 };
  const places = problemsOf(found, baseline).map((problem) => problem.split(": ")[0]);
  assert.deepEqual(places, ["more:3,9", "fewer", "added:5", "gone"]);
  assert.deepEqual(shrunk(found, baseline), { same: 1, more: 1, fewer: 1 });
});

test("a hint is its result, or undefined after an error", async () => {
  assert.deepEqual([await asHint(Promise.resolve(1)), asHint(() => 2)], [1, 2]);
  assert.deepEqual([await asHint(Promise.reject(new Error())), asHint(() => BigInt("x"))], [undefined, undefined]);
});
